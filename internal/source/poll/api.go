// Package poll fetches new and changed records from the HTTP API of a product.
//
// An [API] describes the requests in YAML. A poll asks for all records that have changed since a given time, and
// reads the pages to the end. The caller stores the [Position] after the records of each page. Polls overlap, because
// products publish some records late. The site recognises the records that it gets twice.
package poll

import (
	"bytes"
	"cmp"
	"embed"
	"io"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/internal/kit/yamldoc"
	"github.com/auroramesh/auroramesh/internal/kit/yamlfields"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// API describes how to poll a product. docs/reference/sources.md explains it.
type API struct {
	// Parameters contains the default of each placeholder. A source must set those whose default is empty.
	Parameters map[string]string `yaml:"parameters"`
	OAuth      *OAuth            `yaml:"oauth"`
	Request    Request           `yaml:"request"`
	// Records is the field of a page with the list of records. If it is empty, the page is this list.
	Records string `yaml:"records"`
	// Changed is the field of a record with the time by which the request selects and sorts, oldest first. If it is
	// empty, the position follows the clock, and an interrupted poll starts again.
	Changed string `yaml:"changed"`
	// Errors is a field of a page that must be missing or empty.
	Errors  string   `yaml:"errors"`
	Next    Next     `yaml:"next"`
	Details *Details `yaml:"details"`
}

// OAuth describes how to get an access token with client credentials.
type OAuth struct {
	TokenURL string `yaml:"token_url"`
	Scope    string `yaml:"scope"`
}

// Request describes an HTTP request. Its texts can contain placeholders such as ${from}.
type Request struct {
	Method  string            `yaml:"method"`
	URL     string            `yaml:"url"`
	Query   map[string]string `yaml:"query"`
	Headers map[string]string `yaml:"headers"`
	Body    string            `yaml:"body"` // a JSON object
}

// Next describes how to request the next page. If it is empty, there is only one page.
type Next struct {
	Link        string `yaml:"link"`         // field of the page with the URL of the next one
	Token       string `yaml:"token"`        // field of the page with the token for the next one
	RecordToken string `yaml:"record_token"` // the same, but a field of the last record
	Offset      bool   `yaml:"offset"`       // the token is the number of records on the earlier pages
	// Into is the field of the body that gets the token, or the query parameter if the request has no body.
	Into string `yaml:"into"`
}

// Details describes a further request for each record. It can use the fields of the record, as in ${record.id}.
type Details struct {
	Request Request `yaml:"request"`
	From    string  `yaml:"from"` // field of the response; empty for all of it
	Into    string  `yaml:"into"` // new field of the record
}

//go:embed products
var products embed.FS

// Products returns the names of the built-in APIs.
func Products() []string {
	files, _ := products.ReadDir("products") // the folder is part of the binary
	var names []string
	for _, f := range files {
		names = append(names, strings.TrimSuffix(f.Name(), ".yaml"))
	}
	return names
}

// Load returns the built-in API with the given name, or else the API in the file with this path.
func Load(name string) (*API, error) {
	if data, err := products.ReadFile("products/" + name + ".yaml"); err == nil {
		return read(bytes.NewReader(data), name)
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return read(file, name)
}

func read(r io.Reader, name string) (*API, error) {
	var wrong fault.Fields
	a := &API{}
	if err := yamlfields.Read(r, name, &wrong, a); err != nil {
		return nil, err
	}
	if len(wrong) == 0 {
		a.check(&wrong)
	}
	return a, yamldoc.Invalid(wrong, "the description of the API in "+name+" is not valid")
}

var placeholder = regexp.MustCompile(`\$\{([^{}]*)\}`)

// timePlaceholders stand for the time from which a poll wants the records.
var timePlaceholders = []string{"from", "from_seconds", "from_milliseconds"}

const recordPrefix = "record."

func (a *API) check(wrong *fault.Fields) {
	parameters := slices.Sorted(maps.Keys(a.Parameters))
	if used := a.Request.check(wrong, "request", slices.Concat(timePlaceholders, parameters)); !slices.ContainsFunc(used,
		func(name string) bool { return slices.Contains(timePlaceholders, name) }) {
		wrong.Add("request", "", "must select the records by their time with ${from}, ${from_seconds} or ${from_milliseconds}")
	}
	if o := a.OAuth; o != nil {
		if o.TokenURL == "" {
			wrong.Add("oauth.token_url", "", "is required")
		}
		checkPlaceholders(wrong, "oauth", o.TokenURL+" "+o.Scope, parameters)
	}
	ways := []string{a.Next.Link, a.Next.Token, a.Next.RecordToken}
	ways = slices.DeleteFunc(ways, func(field string) bool { return field == "" })
	if a.Next.Offset {
		ways = append(ways, "offset")
	}
	if hasToken := len(ways) > 0 && a.Next.Link == ""; len(ways) > 1 || hasToken != (a.Next.Into != "") {
		wrong.Add("next", "", "needs either link, or into with one of token, record_token and offset")
	}
	if d := a.Details; d != nil {
		if d.Request.check(wrong, "details.request", append(parameters, recordPrefix+"FIELD")); d.Into == "" {
			wrong.Add("details.into", "", "is required: the field of the record that gets the response")
		}
	}
}

// check checks the request and returns the names of its placeholders.
func (r *Request) check(wrong *fault.Fields, field string, known []string) []string {
	r.Method = cmp.Or(strings.ToUpper(r.Method), http.MethodGet)
	if r.Method != http.MethodGet && r.Method != http.MethodPost {
		wrong.Add(field+".method", r.Method, "GET or POST")
	}
	if r.URL == "" {
		wrong.Add(field+".url", "", "is required")
	}
	if _, isObject := fieldsOf([]byte(placeholder.ReplaceAllString(r.Body, "1"))); r.Body != "" && !isObject {
		wrong.Add(field+".body", r.Body, "a JSON object")
	}
	texts := slices.Concat([]string{r.URL, r.Body}, slices.Sorted(maps.Values(r.Query)),
		slices.Sorted(maps.Values(r.Headers)))
	return checkPlaceholders(wrong, field, strings.Join(texts, " "), known)
}

// checkPlaceholders reports the unknown placeholders in a text, and returns the names of all.
func checkPlaceholders(wrong *fault.Fields, field, text string, known []string) (used []string) {
	for _, m := range placeholder.FindAllStringSubmatch(text, -1) {
		name := m[1]
		if strings.HasPrefix(name, recordPrefix) {
			name = recordPrefix + "FIELD"
		}
		if used = append(used, name); !slices.Contains(known, name) {
			wrong.Add(field, m[0], "one of the placeholders "+strings.Join(known, ", "))
		}
	}
	return used
}
