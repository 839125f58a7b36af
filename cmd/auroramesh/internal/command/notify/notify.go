// Package notify implements "auroramesh notify": show, check and test the targets of notifications.
package notify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"uuid"

	"github.com/auroramesh/auroramesh/app/sitedir"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/siteclient"
	notification "github.com/auroramesh/auroramesh/functions/notify/target"
	"github.com/auroramesh/auroramesh/internal/kit/badfield"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh notify".
type Command struct {
	Status statusCmd `cmd:"" default:"withargs" help:"Show the targets of notifications with their last delivery (the default)."`
	Check  checkCmd  `cmd:"" help:"Check the file with the targets of notifications."`
	Test   testCmd   `cmd:"" help:"Send a test message to a target."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A site reads the targets from the file that NOTIFY_FILE names. docs/connect/notifications.md describes it.

` + notifyExamples
}

const notifyExamples = `Examples:
  auroramesh notify check /etc/auroramesh/notify.yaml
  auroramesh notify test --file /etc/auroramesh/notify.yaml soc-chat
  auroramesh notify status`

type statusCmd struct {
	siteclient.Flags
	output.JSONFlag
}

func (*statusCmd) Help() string {
	return `The exit code is 5 if a target fails, or rejects a notification or a recipient. A target counts as failing
until it has accepted a further message and no rejected one is pending.

` + notifyExamples
}

// Run shows one row per target.
func (c *statusCmd) Run(ctx context.Context, env *program.Env, client *apiclient.Client) error {
	list, err := client.NotificationTargets(ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		err = output.WriteJSON(env.Out, list)
	} else {
		t := output.NewTable(env.Out, "TARGET", "SENT", "PENDING", "DROPPED", "LAST SENT", "FAILING SINCE", "ERROR")
		for _, n := range list.Items {
			t.Row(output.Plain(n.Name), strconv.Itoa(n.Sent), strconv.Itoa(n.Pending), strconv.Itoa(n.Dropped),
				output.Stamp(n.LastSentAt), output.Stamp(n.FailingSince), cmp.Or(output.Short(n.Error, 100), "-"))
		}
		err = t.Print(env.Out)
		if err == nil && len(list.Items) == 0 {
			_, err = fmt.Fprintln(env.Out, "No targets. Set NOTIFY_FILE and restart the function notify.")
		}
	}
	if err != nil {
		return err
	}
	output.WriteWarnings(env.Err, list.Warnings...)
	for _, n := range list.Items {
		if n.FailingSince != nil {
			return fault.New(fault.Unavailable, "notifications for %s fail since %s", n.Name, output.Stamp(n.FailingSince))
		}
	}
	return nil
}

type checkCmd struct {
	File string `arg:"" optional:"" env:"NOTIFY_FILE" help:"File with the targets (default: ${env})."`
}

func (*checkCmd) Help() string { return notifyExamples }

// Run lists the targets in the file.
func (c *checkCmd) Run(env *program.Env) error {
	file, err := readTargets(c.File)
	if err != nil {
		return err
	}
	if file.Ignored != nil {
		return file.Ignored
	}
	t := output.NewTable(env.Out, "TARGET", "KIND", "ALERTS FROM", "WITHOUT OWNER AFTER", "SILENT SOURCES", "LINKS")
	for _, n := range file.Sorted() {
		alerts, unowned := "-", "-"
		if n.Alerts != nil {
			alerts = string(n.Alerts.MinSeverity)
		}
		if n.Unowned != nil {
			unowned = time.Duration(n.Unowned.After).String()
		}
		t.Row(output.Plain(n.Name), string(n.Kind), alerts, unowned, strconv.Itoa(len(n.SilentSources)),
			cmp.Or(strings.Join(n.Links, ", "), "-"))
	}
	if err := t.Print(env.Out); err != nil {
		return err
	}
	if len(file.UnknownOrigins(nil)) > 0 {
		fmt.Fprintln(env.Err, "Warning: origins contains IDs of sites, which this command cannot check. "+
			"auroramesh notify status names the unknown ones.")
	}
	if slices.ContainsFunc(file.Sorted(), func(t *notification.Target) bool {
		return len(t.SilentSources) > 0 || t.Alerts != nil && len(t.Alerts.Sources) > 0
	}) {
		fmt.Fprintln(env.Err, "This command cannot check names of sensors. auroramesh notify status names the unknown ones.")
	}
	return env.Println("The file is valid.")
}

type testCmd struct {
	Target string `arg:"" help:"Name of the target."`
	File   string `env:"NOTIFY_FILE" placeholder:"FILE" help:"File with the targets (default: ${env})."`
}

func (*testCmd) Help() string { return notifyExamples }

// Run sends a message from this machine to the target.
func (c *testCmd) Run(ctx context.Context, env *program.Env) error {
	file, err := readTargets(c.File)
	if err != nil {
		return err
	}
	t := file.Targets[c.Target]
	if t == nil {
		names := slices.Sorted(maps.Keys(file.Targets))
		return badfield.Error("the target is unknown", "target", c.Target, strings.Join(names, ", "))
	}
	id := uuid.NewV7()
	variables, err := sitedir.Environ()
	if err != nil { // the name of the site is only part of the text
		variables = sitedir.OwnVariables()
	}
	siteID := cmp.Or(variables["FEDERATION_SITE_ID"], "site-a")
	site := federation.Identity{ID: federation.SiteID(siteID),
		Name: cmp.Or(variables["FEDERATION_SITE_NAME"], siteID), Version: env.Version}
	now := time.Now()
	err = t.Send(ctx, file.TestMessage(site, "test_"+id.String(), now), now)
	if partial := new(notification.RecipientError); errors.As(err, &partial) {
		return fault.New(fault.Unavailable, "%s did not accept all recipients: %v", t.Name, err)
	} else if err != nil {
		return fault.New(fault.Unavailable, "%s did not accept the message: %v", t.Name, err)
	}
	return env.Printf("%s accepted the message.\n", t.Name)
}

// readTargets reads the file with the targets of notifications.
func readTargets(path string) (*notification.File, error) {
	if path == "" {
		variables, err := sitedir.Environ()
		if err != nil {
			return nil, err
		}
		path = variables["NOTIFY_FILE"]
	}
	if path == "" {
		return nil, fault.New(fault.Invalid, "name the file with the targets, or set NOTIFY_FILE")
	}
	return notification.Read(path)
}
