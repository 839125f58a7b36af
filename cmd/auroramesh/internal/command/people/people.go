// Package people implements "auroramesh people": add, list, change and remove the people of a site.
package people

import (
	"context"
	"fmt"
	"time"

	"github.com/auroramesh/auroramesh/app/sitedb"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/output"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/program"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/prompt"
	"github.com/auroramesh/auroramesh/cmd/auroramesh/internal/sitestore"
	"github.com/auroramesh/auroramesh/internal/admin/activity"
	"github.com/auroramesh/auroramesh/internal/store"
	"github.com/auroramesh/auroramesh/internal/store/accessdb"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/apiclient"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Command contains the subcommands of "auroramesh people".
type Command struct {
	List   listCmd   `cmd:"" default:"withargs" help:"List the people of a site (the default)."`
	Add    addCmd    `cmd:"" help:"Add a person, and print the link with which they set a password."`
	Role   roleCmd   `cmd:"" help:"Change the role of a person."`
	Reset  resetCmd  `cmd:"" help:"Delete the password and second factor of a person, and print a new link."`
	Remove removeCmd `cmd:"" help:"Remove a person, end their sessions and unassign their open work."`
}

// Help returns the details for --help.
func (*Command) Help() string {
	return `A viewer reads. An analyst also changes alerts, cases and indicators. An admin may do everything.

On the machine of the site, the commands use its database, so they work even if nobody can
sign in. With --api-base they use the API of a site, which requires a key with the scope admin.

Examples:
  auroramesh people add ana --role analyst
  auroramesh people role ana admin
  auroramesh people reset ana
  auroramesh people remove ana`
}

type listCmd struct {
	sitestore.Flags
	output.JSONFlag
}

// Run lists the people.
func (c *listCmd) Run(ctx context.Context, env *program.Env) error {
	all, err := sitestore.Read(ctx, env, c.Flags,
		func(st *store.Store) (apiclient.AccountList, error) { return st.Accounts(ctx) },
		func(client *apiclient.Client) (apiclient.AccountList, error) { return client.People(ctx) })
	if err != nil {
		return err
	}
	if c.JSON {
		return output.WriteJSON(env.Out, all)
	}
	t := output.NewTable(env.Out, "NAME", "ROLE", "SIGN-IN", "LAST SIGN-IN")
	for _, a := range all.Items {
		t.Row(output.Plain(a.Name), output.Plain(string(a.Role)), a.State(time.Now()), output.Stamp(a.SignedInAt))
	}
	return t.Print(env.Out)
}

type personFlags struct {
	sitestore.Flags
	output.JSONFlag
	Name string `arg:"" help:"Name of the person."`
}

// change is a change of a person, with its two ways to a site.
type change[Result any] struct {
	action string // for the audit log
	words  access.Activity
	remote func(*apiclient.Client) (Result, error)
	local  func(context.Context, *store.Store) (Result, error)
	print  func(*program.Env, Result) error
}

func (c change[Result]) run(ctx context.Context, env *program.Env, f personFlags) error {
	result, err := c.apply(ctx, env, f)
	if err != nil {
		return err
	}
	if f.JSON {
		return output.WriteJSON(env.Out, result)
	}
	return c.print(env, result)
}

func (c change[Result]) apply(ctx context.Context, env *program.Env, f personFlags) (result Result, err error) {
	if f.APIBase != "" {
		client, err := f.Client(env)
		if err != nil {
			return result, err
		}
		return c.remote(client)
	}
	entry, err := sitedb.AuditEntry("people "+c.action, f.Name, c.words.Of(f.Name), time.Now())
	if err != nil {
		return result, err
	}
	return sitestore.WithResult(ctx, func(st *store.Store) (Result, error) {
		return c.local(access.WithChangeRecord(ctx, access.NewChangeRecord(entry)), st)
	})
}

type addCmd struct {
	personFlags
	Role access.Role `required:"" placeholder:"ROLE" help:"Role of the person: viewer, analyst or admin."`
}

// Run adds a person.
func (c *addCmd) Run(ctx context.Context, env *program.Env) error {
	return change[apiclient.AccountLink]{
		action: "add " + string(c.Role), words: activity.AddPerson.With("role", string(c.Role)), print: c.printLink,
		remote: func(site *apiclient.Client) (apiclient.AccountLink, error) {
			return site.AddPerson(ctx, c.Name, c.Role)
		},
		local: func(ctx context.Context, st *store.Store) (apiclient.AccountLink, error) {
			return st.AddPerson(ctx, access.NewAccount{Name: c.Name, Role: c.Role}, time.Now())
		},
	}.run(ctx, env, c.personFlags)
}

type resetCmd struct{ personFlags }

// Run resets a person.
func (c *resetCmd) Run(ctx context.Context, env *program.Env) error {
	return change[apiclient.AccountLink]{
		action: "reset", words: activity.ResetPerson, print: c.printLink,
		remote: func(site *apiclient.Client) (apiclient.AccountLink, error) { return site.ResetPerson(ctx, c.Name) },
		local: func(ctx context.Context, st *store.Store) (apiclient.AccountLink, error) {
			return st.ResetPerson(ctx, c.Name, time.Now())
		},
	}.run(ctx, env, c.personFlags)
}

type roleCmd struct {
	personFlags
	Role access.Role `arg:"" help:"New role: viewer, analyst or admin."`
}

// Run changes the role of a person.
func (c *roleCmd) Run(ctx context.Context, env *program.Env) error {
	return change[apiclient.Account]{
		action: "role " + string(c.Role), words: activity.ChangePerson.With("role", string(c.Role)),
		remote: func(site *apiclient.Client) (apiclient.Account, error) { return site.SetRole(ctx, c.Name, c.Role) },
		local: func(ctx context.Context, st *store.Store) (apiclient.Account, error) {
			return changePerson(ctx, st, accessdb.RoleChange{Name: c.Name, To: c.Role})
		},
		print: func(env *program.Env, a apiclient.Account) error {
			return printChange(env, a, "has the role "+string(a.Role)+".")
		},
	}.run(ctx, env, c.personFlags)
}

type removeCmd struct {
	personFlags
	prompt.YesFlag
}

// Run removes a person.
func (c *removeCmd) Run(ctx context.Context, env *program.Env) error {
	if err := c.Confirm(ctx, env, "Remove "+c.Name+"?"); err != nil {
		return err
	}
	return change[apiclient.Account]{
		action: "remove", words: activity.RemovePerson,
		remote: func(site *apiclient.Client) (apiclient.Account, error) { return site.RemovePerson(ctx, c.Name) },
		local: func(ctx context.Context, st *store.Store) (apiclient.Account, error) {
			return changePerson(ctx, st, accessdb.RoleChange{Name: c.Name, Remove: true})
		},
		print: func(env *program.Env, a apiclient.Account) error {
			return printChange(env, a, "was removed. Their sessions end within 5 s.")
		},
	}.run(ctx, env, c.personFlags)
}

func changePerson(ctx context.Context, st *store.Store, c accessdb.RoleChange) (apiclient.Account, error) {
	s, err := sitestore.Settings()
	if err != nil {
		return apiclient.Account{}, err
	}
	return st.ChangePerson(ctx, federation.SiteID(s.SiteID), c, time.Now())
}

// printChange says what has happened to a person, and to their work and keys.
func printChange(env *program.Env, a apiclient.Account, done string) error {
	for _, line := range append([]string{a.Name + " " + done, a.Released.Freed()}, a.Released.Remaining()...) {
		if line == "" {
			continue
		}
		if _, err := fmt.Fprintln(env.Out, output.Plain(line)); err != nil {
			return err
		}
	}
	return nil
}
