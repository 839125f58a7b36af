// Package sharing implements "auroramesh sharing preview" and "sharing resume": show which peers would get an alert,
// and end a hold. The command "sharing gate" is in package gates.
package sharing

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/internal/kit/textfile"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// PreviewCommand contains the flags of "auroramesh sharing preview".
type PreviewCommand struct {
	siteclient.Flags
	output.JSONFlag
	File     string `arg:"" optional:"" help:"File with an alert in the JSON of the API. Default: standard input (-)."`
	Severity string `predict:"severity" placeholder:"WORD" help:"Severity of an alert that flags describe: critical, high, medium, low or info. Required without a file."`
	TLP      string `predict:"tlp" name:"tlp" placeholder:"WORD" help:"Label of the alert: clear, green, amber, amber+strict or red. Default: amber."`
	Title    string `placeholder:"TEXT" help:"Title of the alert."`
	Source   string `placeholder:"TEXT" help:"Sensor of the alert, such as suricata."`
}

// Help returns the details for --help.
func (*PreviewCommand) Help() string {
	return `Describe the alert in a file or with flags; then --severity is required.

Examples:
  auroramesh sharing preview --severity critical --tlp red
  auroramesh sharing preview alert.json
  jq .alert case.json | auroramesh sharing preview --json`
}

// Run shows which peers would receive an alert.
func (c *PreviewCommand) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	n, err := c.alert(env.In)
	if err != nil {
		return err
	}
	p, err := client.PreviewSharing(ctx, n)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, p)
	}
	output.WriteWarnings(env.Err, p.Warnings...)
	return sharingTable(env.Out, p)
}

// alert returns the alert from the flags or from the file.
func (c *PreviewCommand) alert(in io.Reader) (federation.NewAlert, error) {
	if c.Severity+c.TLP+c.Title+c.Source == "" {
		return readAlert(in, cmp.Or(c.File, "-"))
	}
	if c.File != "" {
		return federation.NewAlert{}, badfield.Error("the flags are not valid",
			"file", c.File, "either a file or flags that describe the alert")
	}
	// An alert needs a title and a source, even though the title does not affect the gate.
	n := federation.NewAlert{
		Title: cmp.Or(c.Title, "preview"), Source: cmp.Or(c.Source, "preview"),
		Severity: federation.Severity(c.Severity), TLP: federation.ParseTLP(c.TLP),
	}
	return n, n.Validate()
}

// readAlert reads one alert from a file, or from standard input if path is -. It rejects unknown fields, because they
// would be lost when the alert is sent.
func readAlert(in io.Reader, path string) (n federation.NewAlert, err error) {
	name := path
	if path == "-" {
		name = "standard input"
	} else {
		f, err := os.Open(path)
		if err != nil {
			return n, fault.New(fault.NotFound, "reading the alert: %v", err)
		}
		defer f.Close()
		in = f
	}
	dec := json.NewDecoder(textfile.NewReader(in))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&n); err != nil {
		if errors.Is(err, io.EOF) {
			return n, fault.New(fault.Malformed, "%s is empty: use an alert as JSON", name)
		}
		return n, fault.New(fault.Malformed, "%s does not contain an alert as JSON: %v", name, err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return n, fault.New(fault.Malformed, "%s contains more than one alert: use one", name)
	}
	return n, n.Validate()
}

// sharingTable writes the decision for each peer as a table.
func sharingTable(w io.Writer, p ask.SharingPreview) error {
	fmt.Fprintf(w, "Gate of %s: %s\nThe alert: severity %s, tlp %s\n\n", output.Plain(string(p.SiteID)),
		output.DefaultGate(p.Gate), output.Plain(string(p.Severity)), output.Plain(string(p.TLP)))
	if len(p.Peers) == 0 {
		_, err := fmt.Fprintln(w, "The site has no peers.")
		return err
	}
	t := output.NewTable(w, "PEER", "ADMITTED", "RULE", "REMOVED", "REASON")
	for _, d := range p.Peers {
		admitted := "no"
		if d.Admitted {
			admitted = "yes"
		}
		t.Row(output.Plain(string(d.Peer)), admitted, output.Plain(string(d.Rule)), output.WordList(d.StrippedIOCs),
			output.Plain(d.Reason))
	}
	return t.Print(w)
}
