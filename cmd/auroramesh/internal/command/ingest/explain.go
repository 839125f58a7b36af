package ingest

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/internal/source/sensor"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// explanation is the output of --explain with --json.
type explanation struct {
	Line    int                  `json:"line"`
	Skipped string               `json:"skipped,omitempty"`
	Refused string               `json:"refused,omitempty"`
	Warning string               `json:"warning,omitempty"`
	Alert   *federation.NewAlert `json:"alert,omitempty"`
	sensor.Explanation
}

func newExplanation(e sensor.Explanation) explanation {
	out := explanation{Line: e.Line, Skipped: e.Skipped, Warning: e.Warning, Alert: e.Alert, Explanation: e}
	if e.Refused != nil {
		out.Refused = e.Refused.Error()
	}
	return out
}

// explain prints how the first record at or after the requested line is converted.
func (c *Command) explain(o sensor.Options, env *program.Env) error {
	in := env.In
	if path := c.Files[0]; path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	e, err := sensor.Explain(in, o, c.Line, c.Record)
	if err != nil {
		return err
	}
	if c.JSON {
		err = output.WriteJSON(env.Out, newExplanation(e))
	} else {
		err = writeExplanation(env.Out, e)
	}
	if err == nil && e.Refused != nil {
		err = fault.New(fault.Invalid, "the record is rejected")
	}
	return err
}

func writeExplanation(w io.Writer, e sensor.Explanation) error {
	var s output.Sheet
	s.Field("line", fmt.Sprint(e.Line))
	s.Field("format", string(e.Format))
	switch {
	case e.Refused != nil:
		s.Field("result", "rejected: "+e.Refused.Error())
	case e.Reason != "":
		s.Field("result", "skipped as "+e.Skipped+", because "+e.Reason)
	case e.Skipped != "":
		s.Field("result", "skipped as "+e.Skipped)
	case e.Alert.Closed:
		s.Field("result", "the sensor needs no action")
	default:
		s.Field("result", "an alert")
	}
	if e.Warning != "" {
		s.Field("warning", e.Warning)
	}
	if e.Unresolved != "" {
		s.Field("warning", label.Warning(e.Unresolved))
	}
	if err := s.Print(w); err != nil {
		return err
	}
	if len(e.Steps) > 0 {
		fmt.Fprintln(w)
		t := output.NewTable(w, "FIELD OF THE ALERT", "VALUE", "FIELD OF THE RECORD")
		for _, step := range e.Steps {
			t.Row(step.To, output.Short(step.Value, 60), output.Short(step.From, 100))
		}
		if err := t.Print(w); err != nil {
			return err
		}
	}
	if len(e.Unused) > 0 && e.Alert != nil {
		fmt.Fprintf(w, "\nOnly in raw_log: %s\n", output.Plain(strings.Join(e.Unused, ", ")))
	}
	if len(e.Missing) > 0 {
		fmt.Fprintf(w, "\nNamed in the mapping, but missing in the record: %s\n", output.Plain(strings.Join(e.Missing, ", ")))
	}
	return nil
}
