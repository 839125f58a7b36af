package gateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/auroramesh/auroramesh/functions/gateway/internal/taxii"
	"github.com/auroramesh/auroramesh/internal/indicator/blocklist"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

const indicatorValuesPath = indicatorsPath + "/values"

// acceptsPassword reports whether a request may have its API key as the password of HTTP basic authentication. Many
// TAXII clients and firewalls can send it in no other way.
func acceptsPassword(r *http.Request) bool {
	return strings.HasPrefix(r.URL.Path, taxii.Path) || r.URL.Path == indicatorValuesPath
}

// seesRestricted reports whether a client gets indicators that must not leave the site. With the scope
// alerts:read, the API shows them anyway. A client without a key is another product, which nobody has given this right.
func seesRestricted(ctx context.Context) bool {
	p, _ := access.PrincipalOf(ctx)
	return p.May(access.AlertsRead) && !p.IsKeyless()
}

// taxiiIndicators returns a page of the indicators that a TAXII client may read.
func (g *gateway) taxiiIndicators(ctx context.Context,
	q federation.IndicatorQuery) (ask.List[federation.Indicator], error) {
	q.Labels = federation.OutsideAudience(seesRestricted(ctx)).Labels()
	q.HasRevocations = true
	return call(ctx, g, blocklist.Collection, q)
}

func (g *gateway) registerIndicatorValues(api huma.API) {
	op := operation(http.MethodGet, indicatorValuesPath, "export-indicators", tagIndicators, "Export indicators as a list",
		"Returns all active values of one type, one per line, for firewalls, sensors and DNS resolvers. The list contains "+
			"nothing that covers a value of the allow lists of the policy. Neither does it contain very large networks, "+
			"public resolvers, private addresses, or own networks and domains without a confirmation, or values with the "+
			"label amber+strict or red. The API key may be the password of HTTP basic "+
			"authentication.")
	text := &huma.Schema{Type: huma.TypeString}
	op.Parameters = []*huma.Param{
		{
			Name: "type", In: "query", Required: true, Description: "Type of the values. ip is ipv4 and ipv6, with networks",
			Schema: &huma.Schema{Type: huma.TypeString, Enum: enumOf(blocklist.Types())}, Example: "domain",
		},
		{
			Name: "format", In: "query",
			Description: "plain; base64: a dataset of Suricata; iprep: a reputation file of Suricata, for addresses; " +
				"rpz: a response policy zone, for domains; noscheme: URLs without http:// and https://, for PAN-OS",
			Schema: &huma.Schema{Type: huma.TypeString, Enum: enumOf(blocklist.Formats()), Default: blocklist.Plain},
		},
		{Name: "If-None-Match", In: "header", Description: "The ETag of the list that the client has", Schema: text},
	}
	op.Responses = map[string]*huma.Response{
		"200": {
			Description: "The whole list",
			Headers:     map[string]*huma.Param{"ETag": {Description: "Changes with the values of the list", Schema: text}},
			Content:     map[string]*huma.MediaType{"text/plain": {Schema: text}},
		},
		"304": {Description: "The list has not changed"},
	}
	huma.Register(api, op, func(_ context.Context, in *params) (*huma.StreamResponse, error) {
		list := blocklist.List{Type: in.text("type"), Format: in.text("format")}
		if err := list.Validate(); err != nil {
			return nil, err
		}
		return &huma.StreamResponse{Body: func(ctx huma.Context) {
			r, w := humago.Unwrap(ctx)
			g.serveIndicatorValues(w, r, list)
		}}, nil
	})
}

// serveIndicatorValues reads the whole list before it writes the status. A client that replaces its list with the
// response must never get a part of it.
func (g *gateway) serveIndicatorValues(w http.ResponseWriter, r *http.Request, list blocklist.List) {
	client := slowClientGuard{w, http.NewResponseController(w)}
	_ = client.setDeadline(time.Time{}) // reading a long list can exceed it; the next write reports an error
	values, err := g.indicatorValues(r.Context(), list)
	if err != nil {
		writeProblem(w, r, fault.Of(err))
		return
	}
	lines := list.Lines(values)
	tag := fmt.Sprintf(`"%.16x"`, sha256.Sum256(lines))
	w.Header().Set("Etag", "W/"+tag) // weak, because the header of a zone contains the time
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	body := append([]byte(list.Header(g.now())), lines...)
	r.Header.Del("Range")
	http.ServeContent(guardedResponse{w, client}, r, "", time.Time{}, bytes.NewReader(body))
}

// guardedResponse is a response whose body is written through a guard.
type guardedResponse struct {
	http.ResponseWriter
	guard slowClientGuard
}

// Write implements io.Writer.
func (g guardedResponse) Write(p []byte) (int, error) { return g.guard.Write(p) }

// indicatorValues returns the values of all pages of a list.
func (g *gateway) indicatorValues(ctx context.Context, list blocklist.List) (values []string, err error) {
	q := blocklist.Query{Type: list.IOCType()}
	for {
		page, err := call(ctx, g, blocklist.Values, q)
		if err != nil {
			return nil, err
		}
		if values = append(values, page.Values...); page.Next.IsZero() {
			return values, nil
		}
		q.After = page.Next
	}
}
