package repocheck_test

import (
	"cmp"
	"go/ast"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// TestWakeUpsUseExistingFunctions checks that each function named in shared/ask/wake.go handles wake-ups, and that
// all callers of Wake use one of these names. A wake-up for a wrong name would be lost without an error.
func TestWakeUpsUseExistingFunctions(t *testing.T) {
	targets := map[string]string{} // function names by constant
	wakeable := map[string]bool{}  // functions with an OnDue trigger
	all := files(t)
	for _, f := range all {
		if f.path == "shared/ask/wake.go" {
			targets = stringConstants(t, f.syntax)
		}
		if !f.test {
			calls(f.syntax, "OnDue", func(*ast.CallExpr) { wakeable[path.Base(f.dir())] = true })
		}
	}
	if len(targets) == 0 {
		t.Fatal("shared/ask/wake.go has no constants")
	}
	for constant, name := range targets {
		if !wakeable[name] {
			t.Errorf("ask.%s: functions/%s has no OnDue trigger", constant, name)
		}
	}
	for _, f := range all {
		if f.test {
			continue
		}
		calls(f.syntax, "Wake", func(c *ast.CallExpr) {
			if lit, ok := c.Args[0].(*ast.BasicLit); ok {
				t.Errorf("%s wakes %s: use a constant of shared/ask/wake.go", f.path, lit.Value)
			}
		})
	}
}

func TestOnlyExtrabeatAsksForHeartbeats(t *testing.T) {
	found := 0
	for _, f := range files(t) {
		for _, method := range []string{"Wake", "WakeSoon", "SendWork"} {
			calls(f.syntax, method, func(c *ast.CallExpr) {
				switch {
				case f.test || types.ExprString(c.Args[0]) != "ask.Heartbeat":
				case f.dir() == "functions/internal/extrabeat":
					found++
				default:
					t.Errorf("%s calls %s for a heartbeat: use extrabeat.Ask", f.path, method)
				}
			})
		}
	}
	if found == 0 {
		t.Error("found no request for a heartbeat")
	}
}

// stringConstants returns the values of the string constants of a file by name.
func stringConstants(t *testing.T, file *ast.File) map[string]string {
	t.Helper()
	values := map[string]string{}
	ast.Inspect(file, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok {
			return true
		}
		for i, name := range spec.Names {
			lit, ok := spec.Values[i].(*ast.BasicLit)
			if !ok || lit.Kind != token.STRING {
				t.Fatalf("%s is not a string", name.Name)
			}
			value, err := strconv.Unquote(lit.Value)
			if err != nil {
				t.Fatal(err)
			}
			values[name.Name] = value
		}
		return false
	})
	return values
}

// calls calls f for each call of a function or method with this name through a selector, such as bus.Wake(…).
func calls(file *ast.File, name string, f func(*ast.CallExpr)) {
	ast.Inspect(file, func(n ast.Node) bool {
		if c, ok := n.(*ast.CallExpr); ok {
			if s, ok := c.Fun.(*ast.SelectorExpr); ok && s.Sel.Name == name {
				f(c)
			}
		}
		return true
	})
}

// TestExtraTicksUseExistingTriggers checks that each call of WakeSoon or UntilDone names an OnDue trigger. An extra
// tick for a wrong name would be lost without an error.
func TestExtraTicksUseExistingTriggers(t *testing.T) {
	all := slices.DeleteFunc(slices.Clone(files(t)), func(f file) bool { return f.test || f.dir() == "shared/function" })
	var constants map[string]string
	for _, f := range all {
		if f.path == "shared/ask/wake.go" {
			constants = stringConstants(t, f.syntax)
		}
	}
	// value returns the value of a literal or of a constant in wake.go, and the source of any other expression.
	value := func(e ast.Expr) string {
		source := types.ExprString(e)
		return cmp.Or(constants[strings.TrimPrefix(source, "ask.")], strings.Trim(source, `"`))
	}
	partOf := map[string]string{"functions/internal/releases": "policy"}
	triggers := map[string]bool{} // function/trigger
	for _, f := range all {
		calls(f.syntax, "OnDue", func(due *ast.CallExpr) {
			for _, arg := range due.Args {
				if option, ok := arg.(*ast.CallExpr); ok && types.ExprString(option.Fun) == "function.Named" {
					triggers[cmp.Or(partOf[f.dir()], path.Base(f.dir()))+"/"+value(option.Args[0])] = true
				}
			}
		})
	}
	checked := 0
	for _, f := range all {
		for _, method := range []string{"WakeSoon", "UntilDone"} {
			calls(f.syntax, method, func(c *ast.CallExpr) {
				checked++
				if name := value(c.Args[0]) + "/" + value(c.Args[1]); !triggers[name] {
					t.Errorf("%s calls %s for %s, which is no OnDue trigger", f.path, method, name)
				}
			})
		}
	}
	if checked < 10 {
		t.Errorf("found only %d calls", checked)
	}
}
