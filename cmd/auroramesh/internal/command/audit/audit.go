// Package audit implements "auroramesh audit": read and verify the audit log.
package audit

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/flagvalue"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// Command contains the subcommands of "auroramesh audit".
type Command struct {
	List   listCmd   `cmd:"" default:"withargs" help:"Read the audit log, newest first (the default)."`
	Verify verifyCmd `cmd:"" help:"Check that no record of the audit log was changed, deleted or inserted."`
}

// Help returns the details for --help.
func (*Command) Help() string { return auditHelp }

const auditHelp = `The audit log records who did what to which object, from where, and the result. It
contains the changes and exports of the console, the API and the commands. A terminal
shows the main columns. A pipe and --json also get the address, the route and the path.

Each record contains the hash of the previous one. Somebody with write access to the
database could still replace the whole chain. To detect this, save the head that
"verify" prints somewhere else, and pass it to a later check with --noted.

Examples:
  auroramesh audit
  auroramesh audit --text 'close alert'
  auroramesh audit --limit 200 --json
  auroramesh audit verify
  auroramesh audit verify --noted 812:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
  auroramesh audit --api-base https://soc-a.example`

type listCmd struct {
	sitestore.Flags
	output.JSONFlag
	Limit  int    `default:"50" help:"How many records to list: 1 to 200 (default ${default})."`
	Before int64  `placeholder:"SEQ" help:"List only records before this one."`
	Text   string `help:"List only records with this text in them, such as a name, a verb or the ID of an alert."`
	Failed bool   `help:"List only requests that were rejected or have failed."`
}

func (*listCmd) Help() string { return auditHelp }

// Run lists records of the audit log.
func (c *listCmd) Run(ctx context.Context, env *program.Env) error {
	if err := flagvalue.CheckNotZero("limit", c.Limit, ask.MaxLimit); err != nil {
		return err
	}
	f := ask.AuditFilter{Before: c.Before, Limit: c.Limit, Text: c.Text, Failed: c.Failed}
	if err := f.Validate(); err != nil {
		return err
	}
	page, err := c.page(ctx, env, f)
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, page)
	}
	printTable := printAllColumns // for programs
	if output.IsTerminal(env.Out) {
		printTable = printMainColumns
	}
	if err := printTable(env.Out, page.Items); err != nil {
		return err
	}
	_, err = fmt.Fprintf(env.Out, "\n%d of %d records\n", len(page.Items), page.Head.Seq)
	if page.Next > 0 && (c.Text != "" || c.Failed) {
		fmt.Fprintf(env.Err, "To search older records, add --before %d.\n", page.Next)
	}
	return err
}

func printAllColumns(w io.Writer, records []access.Record) error {
	t := output.NewTable(w, "SEQ", "AT", "WHO", "NAME", "FROM", "RESULT", "ACTION", "TARGET", "ACTIVITY")
	for _, r := range records {
		t.Row(strconv.FormatInt(r.Seq, 10), output.Stamp(&r.At), output.Short(string(r.Kind)+" "+r.Who, 40),
			output.Short(r.Name, 24),
			output.Short(r.From, 40), strconv.Itoa(r.Result), output.Short(r.Action, 48), output.Short(r.Target, 80),
			output.Plain(describe(r.Activity)))
	}
	return t.Print(w)
}

// printMainColumns prints who did what. It shows the target only if the activity does not say it.
func printMainColumns(w io.Writer, records []access.Record) error {
	t := output.NewTable(w, "SEQ", "AT", "NAME", "RESULT", "ACTIVITY")
	for _, r := range records {
		name, text := r.Name, describe(r.Activity)
		if r.Kind == access.KindKey || r.Kind == access.KindPeer {
			name = fmt.Sprintf("%s (%s %s)", output.Short(name, 24), r.Kind, r.Who)
		}
		if text == "" || r.Activity == activity.SearchAlerts {
			text = r.Action + " " + output.Short(r.Target, 80)
		}
		t.Row(strconv.FormatInt(r.Seq, 10), output.Stamp(&r.At), output.Short(name, 44), strconv.Itoa(r.Result),
			output.Plain(text))
	}
	return t.Print(w)
}

// describe returns an activity as one line. Of several objects, it names the first.
func describe(a access.Activity) string {
	ids := a.ObjectIDs
	if all := activity.IDs(a); len(all) > 1 {
		ids = fmt.Sprintf("%s and %d more", all[0], len(all)-1)
	}
	text := strings.TrimSpace(a.Verb + " " + a.Object + " " + ids)
	if a.Details != "" {
		text += ": " + output.Short(a.Details, 200)
	}
	return text
}

func (c *listCmd) page(ctx context.Context, env *program.Env, f ask.AuditFilter) (ask.AuditPage, error) {
	local := func(st *store.Store) (page ask.AuditPage, err error) {
		if page.Head, err = st.AuditHead(ctx); err != nil {
			return page, err
		}
		page.Items, page.Next, err = st.FindAudit(ctx, accessdb.AuditQuery(f))
		return page, err
	}
	remote := func(client *apiclient.Client) (ask.AuditPage, error) { return client.Audit(ctx, f) }
	return sitestore.Read(ctx, env, c.Flags, local, remote)
}

// headText identifies the last record of the audit log. As the value of a flag, it has the format SEQ:HASH.
type headText access.Head

var headForm = regexp.MustCompile(`^([1-9][0-9]{0,17}):([0-9a-f]{64})$`)

// UnmarshalText implements [encoding.TextUnmarshaler].
func (h *headText) UnmarshalText(text []byte) error {
	m := headForm.FindStringSubmatch(string(text))
	if m == nil {
		return fmt.Errorf("invalid head %q: use SEQ:HASH, as printed by verify", text)
	}
	seq, err := strconv.ParseInt(m[1], 10, 64)
	*h = headText{Seq: seq, Hash: m[2]}
	return err
}

type verifyCmd struct {
	output.JSONFlag
	Noted headText `placeholder:"SEQ:HASH" help:"Head that an earlier check printed. The log must still contain it."`
}

func (*verifyCmd) Help() string { return auditHelp }

// Run verifies the audit log. It reads the database directly, because the API of a compromised site could return false
// records.
func (c *verifyCmd) Run(ctx context.Context, env *program.Env) error {
	var noted *access.Head
	if c.Noted.Seq > 0 {
		noted = (*access.Head)(&c.Noted)
	}
	v, err := sitestore.WithResult(ctx, func(st *store.Store) (access.Verification, error) {
		return st.VerifyAudit(ctx, noted)
	})
	if err != nil {
		return err
	}
	if c.JSON {
		if err := output.WriteJSON(env.Out, v); err != nil {
			return err
		}
	}
	if v.Broken != nil {
		return fault.New(fault.Conflict, "the audit log is broken at record %d: %s; %d records before it are valid",
			v.Broken.Seq, v.Broken.Reason, v.Records)
	}
	if !c.JSON {
		fmt.Fprintf(env.Out, "The audit log is valid. Records: %d\n", v.Records)
		if v.Deleted > 0 {
			fmt.Fprintf(env.Out, "Deleted after their retention time: records 1 to %d\n", v.Deleted)
		}
		if v.Records > 0 {
			fmt.Fprintf(env.Out, "Head: %d:%s\n", v.Head.Seq, v.Head.Hash)
		}
	}
	return nil
}
