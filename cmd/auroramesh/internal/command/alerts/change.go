package alerts

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// changeFlags select the site for the commands that change an alert or its timeline.
type changeFlags struct{ siteclient.Flags }

// seenFlag is the flag of the commands that can close an alert.
type seenFlag struct {
	Seen string `predict:"severity" placeholder:"SEVERITY" help:"The severity that you have seen. Closes an alert that has risen to it, but none that is more severe."`
}

// seen returns the value of the flag for a request, or nil.
func (f seenFlag) seen() *federation.Seen {
	if f.Seen == "" {
		return nil
	}
	return &federation.Seen{Severity: federation.ParseSeverity(f.Seen)}
}

// change updates an alert and returns the new version. If asJSON is set, change also prints it as JSON.
func (s changeFlags) change(ctx context.Context, env *program.Env, id string, p federation.AlertPatch,
	asJSON bool) (federation.Alert, error) {
	if err := p.Validate(); err != nil {
		return federation.Alert{}, err
	}
	client, err := s.Client(env)
	if err != nil {
		return federation.Alert{}, err
	}
	a, err := client.Update(ctx, id, p)
	if err != nil || !asJSON {
		return a, err
	}
	return a, output.WriteJSON(env.Out, a)
}

type statusCmd struct {
	changeFlags
	output.JSONFlag
	seenFlag
	ID     string `arg:"" name:"id" idof:"alert" help:"ID of the alert, or its end."`
	Status string `predict:"status" arg:"" help:"new, triaged, investigating, escalated, resolved or false_positive."`
	Reason string `placeholder:"TEXT" help:"Reason, for the timeline of the alert."`

	Duplicate bool `help:"Close the alert as a duplicate. Needs the status resolved."`
}

func (*statusCmd) Help() string {
	return `Examples:
  auroramesh alerts set-status 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f triaged
  auroramesh alerts set-status 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f resolved --duplicate`
}

// Run changes the status of one alert.
func (c *statusCmd) Run(ctx context.Context, env *program.Env) error {
	if isStatus := federation.AlertStatus(c.ID); slices.Contains(federation.AlertStatuses(), isStatus) {
		return fault.New(fault.Invalid, "the order of the arguments is: set-status ID STATUS")
	}
	patch := federation.AlertPatch{Status: federation.AlertStatus(c.Status), Reason: c.Reason, Duplicate: c.Duplicate}
	patch.Seen = c.seen()
	a, err := c.change(ctx, env, c.ID, patch, c.JSON)
	if err != nil || c.JSON {
		return err
	}
	return env.Printf("%s is %s: %s\n", output.Plain(a.ID), output.Plain(string(a.Status)),
		output.Plain(a.Title))
}

type editCmd struct {
	changeFlags
	output.JSONFlag
	seenFlag
	ID          string   `arg:"" name:"id" idof:"alert" help:"ID of an alert of this site."`
	Status      string   `predict:"status" placeholder:"WORD" help:"new, triaged, investigating, escalated, resolved or false_positive."`
	Title       *string  `placeholder:"TEXT" help:"New title."`
	Description *string  `placeholder:"TEXT" help:"New description."`
	Severity    string   `predict:"severity" placeholder:"WORD" help:"critical, high, medium, low or info."`
	TLP         string   `predict:"tlp" name:"tlp" placeholder:"LABEL" help:"clear, green, amber, amber+strict or red. With a label that may not be shared, peers see the alert as retracted."`
	AssetType   *string  `placeholder:"TEXT" help:"Type of the affected asset."`
	Assets      []string `placeholder:"NAME" help:"Affected hosts, accounts or services. Replaces the list."`
	IOCs        []string `name:"iocs" placeholder:"VALUE" help:"IOCs; their types are detected. Replaces the list."`
	Techniques  []string `placeholder:"ID" help:"IDs of ATT&CK techniques. Replaces the list."`
}

func (*editCmd) Help() string {
	return `Each edit creates a new version of the alert and sends it to every peer that has the
alert. The status at a peer does not change.

Examples:
  auroramesh alerts edit 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --severity critical
  auroramesh alerts edit 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f --iocs 203.0.113.7,evil.example --title "C2 beacon"`
}

// Run edits one alert.
func (c *editCmd) Run(ctx context.Context, env *program.Env) error {
	p := federation.AlertPatch{
		Status: federation.AlertStatus(c.Status), Title: c.Title, Description: c.Description,
		Severity: federation.Severity(c.Severity),
		TLP:      federation.ParseTLP(c.TLP), AssetType: c.AssetType, Seen: c.seen(),
	}
	if c.Assets != nil {
		p.AffectedAssets = &c.Assets
	}
	if c.Techniques != nil {
		p.MitreTechniques = &c.Techniques
	}
	if c.IOCs != nil { // detects the types like the API
		data, err := json.Marshal(c.IOCs)
		if err != nil {
			return fmt.Errorf("parsing the IOCs: %w", err)
		}
		p.IOCs = new(federation.IOCInput)
		if err := json.Unmarshal(data, p.IOCs); err != nil {
			return fmt.Errorf("parsing the IOCs: %w", err)
		}
	}
	a, err := c.change(ctx, env, c.ID, p, c.JSON)
	if err != nil || c.JSON {
		return err
	}
	if p.TLP != "" && !p.TLP.Shareable() {
		fmt.Fprintln(env.Err, "Other sites see the alert as retracted, and shared cases lose their copy. Indicators with "+
			"its values stay shared: change them with auroramesh indicators.")
	}
	return env.Printf("%s is version %d: %s, %s, %s\n", output.Plain(a.ID), a.Version,
		output.Plain(string(a.Severity)), output.Plain(string(a.Status)), output.Plain(a.Title))
}

type retractCmd struct {
	changeFlags
	output.JSONFlag
	seenFlag
	prompt.YesFlag
	ID     string `arg:"" name:"id" idof:"alert" help:"ID of an alert of this site."`
	Reason string `arg:"" help:"Reason, for the analysts of all sites."`
}

func (*retractCmd) Help() string {
	return `A retraction cannot be undone. The alert stays in all queues with a mark, so that
analysts see why they acted. A retraction does not delete confidential data.

Example:
  auroramesh alerts retract 0192f3a0-7c1e-7d5a-9b1e-3f6c2a1d4e5f "a test of the sensor"`
}

// Run retracts an alert.
func (c *retractCmd) Run(ctx context.Context, env *program.Env) error {
	if err := c.Confirm(ctx, env, "A retraction is final, here and at every peer. Retract the alert?"); err != nil {
		return err
	}
	a, err := c.change(ctx, env, c.ID, federation.AlertPatch{Retraction: c.Reason, Seen: c.seen()}, c.JSON)
	if err != nil || c.JSON {
		return err
	}
	return env.Printf("%s is retracted: %s\n", output.Plain(a.ID), output.Plain(a.Title))
}
