package repocheck_test

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
	"golang.org/x/tools/go/types/typeutil"
)

// typed returns the packages that match the patterns with their types, without tests.
func typed(t *testing.T, patterns ...string) []*packages.Package {
	t.Helper()
	mode := packages.NeedName | packages.NeedSyntax | packages.NeedTypes | packages.NeedTypesInfo
	all, err := packages.Load(&packages.Config{Context: t.Context(), Mode: mode}, patterns...)
	if err != nil {
		t.Fatal(err)
	}
	if packages.PrintErrors(all) > 0 {
		t.FailNow()
	}
	return all
}

// TestOnlyOwnerWritesTable checks that each table of the migrations has its row type in one package, and that no other
// package of the store writes it.
func TestOnlyOwnerWritesTable(t *testing.T) {
	parts := slices.DeleteFunc(typed(t, "./"+storeParts+"/..."), func(p *packages.Package) bool {
		return p.Name == "dbtest" || p.Name == "copydb" // a restore replaces all tables
	})
	owners := ownersOfTables(t, parts)
	for _, table := range migratedTables(t) {
		if owners[table] == "" {
			t.Errorf("the table %s has no owner: declare its row type in one package of %s", table, storeParts)
		}
	}
	written := map[string]bool{}
	for _, p := range parts {
		for at, table := range writesOf(p) {
			written[table] = true
			switch owner := owners[table]; {
			case table == "" && p.Name != "sqldb" && p.Name != "pgcopy": // they write the rows of their callers
				t.Errorf("%s: the written table is not evident: use a row type, or name it in the SQL", p.Fset.Position(at))
			case table != "" && owner != p.Name:
				t.Errorf("%s writes the table %s: call a step of its owner %s", p.Fset.Position(at), table, owner)
			}
		}
	}
	for table := range owners {
		if !written[table] {
			t.Errorf("found no code that writes the table %s: delete the table, or add the form to writesOf", table)
		}
	}
}

// ownersOfTables returns for each table the name of the package that declares its row type.
func ownersOfTables(t *testing.T, parts []*packages.Package) map[string]string {
	t.Helper()
	owners := map[string]string{}
	for _, p := range parts {
		for _, defined := range p.TypesInfo.Defs {
			if _, isType := defined.(*types.TypeName); !isType {
				continue
			}
			if table := tableOf(defined.Type()); table != "" {
				if other := owners[table]; other != "" && other != p.Name {
					t.Errorf("%s and %s both declare a row type of the table %s", other, p.Name, table)
				}
				owners[table] = p.Name
			}
		}
	}
	return owners
}

// tableOf returns the table of a row type, also behind pointers and slices. For other types it returns "".
func tableOf(t types.Type) string {
	switch t := t.Underlying().(type) {
	case *types.Pointer:
		return tableOf(t.Elem())
	case *types.Slice:
		return tableOf(t.Elem())
	case *types.Struct:
		for i := range t.NumFields() {
			if options, ok := strings.CutPrefix(reflect.StructTag(t.Tag(i)).Get("bun"), "table:"); ok {
				table, _, _ := strings.Cut(options, ",")
				return table
			}
		}
	}
	return ""
}

var (
	// writingSQL matches the beginning of a statement that writes. Its group is empty if no table follows.
	writingSQL = regexp.MustCompile(`(?i)(?:^|[(;)]\s*)(?:(?:INSERT(?: OR \w+)?|REPLACE|MERGE) INTO|DELETE FROM|` +
		`TRUNCATE(?: TABLE)?|UPDATE(?: OR \w+)?)\b\s*"?(\w*)`)
	writingQuery = regexp.MustCompile(`^\(\*github.com/uptrace/bun\.(Insert|Update|Delete|Merge|TruncateTable)Query\)\.` +
		`(Model|Table|TableExpr|ModelTableExpr)$`)
)

// writesOf returns the table of each place in a package that writes one: SQL in a string, a query of bun that changes
// rows, or a generic function of sqldb. The table is "" if it is only known at run time.
func writesOf(p *packages.Package) map[token.Pos]string {
	writes := map[token.Pos]string{}
	for expr, v := range p.TypesInfo.Types {
		if _, isLiteral := expr.(*ast.BasicLit); isLiteral && v.Value != nil && v.Value.Kind() == constant.String {
			for i, m := range writingSQL.FindAllStringSubmatch(strings.TrimSpace(constant.StringVal(v.Value)), -1) {
				if m[0] != "UPDATE SKIP" { // FOR UPDATE SKIP LOCKED only locks
					writes[expr.Pos()+token.Pos(i)] = m[1]
				}
			}
		}
		call, isCall := expr.(*ast.CallExpr)
		if !isCall {
			continue
		}
		if f := typeutil.StaticCallee(p.TypesInfo, call); f != nil && writingQuery.MatchString(f.FullName()) {
			first := p.TypesInfo.Types[call.Args[0]]
			if writes[call.Lparen] = tableOf(first.Type); first.Value != nil {
				writes[call.Lparen] = constant.StringVal(first.Value)
			}
		}
	}
	for name, instance := range p.TypesInfo.Instances {
		f, isFunc := p.TypesInfo.Uses[name].(*types.Func)
		isHelper := isFunc && (f.Pkg().Name() == "sqldb" || f.Pkg().Name() == "pgcopy")
		if isHelper && f.Name() != "EachRow" && f.Name() != "In" {
			writes[name.Pos()] = tableOf(instance.TypeArgs.At(0))
		}
	}
	return writes
}

func TestWritingSQLIsRecognised(t *testing.T) {
	for sql, want := range map[string]string{
		"UPDATE mutes m SET hidden = 0":                  "[mutes]",
		`delete from "mutes"`:                            "[mutes]",
		"INSERT OR REPLACE INTO mutes VALUES (1)":        "[mutes]",
		"WITH x AS (DELETE FROM links) UPDATE sites SET": "[links sites]",
		"DELETE FROM ?":                                  "[?]",
		"DELETE FROM":                                    "[?]",
		"CONFLICT (peer) DO UPDATE SET at = 1":           "[]",
		"SELECT 1 FROM mutes FOR UPDATE":                 "[]",
	} {
		var tables []string
		for _, m := range writingSQL.FindAllStringSubmatch(sql, -1) {
			tables = append(tables, cmp.Or(m[1], "?"))
		}
		if got := fmt.Sprint(tables); got != want {
			t.Errorf("%s writes %s, want %s", sql, got, want)
		}
	}
}

// migratedTables returns the tables that exist after all migrations.
func migratedTables(t *testing.T) []string {
	t.Helper()
	names, err := filepath.Glob(storeParts + "/sqldb/migrations/postgres/*.sql")
	if err != nil || len(names) == 0 {
		t.Fatalf("found no migrations: %v", err)
	}
	statement := regexp.MustCompile(`(?m)^(CREATE|DROP) (?:UNLOGGED )?TABLE (?:IF (?:NOT )?EXISTS )?(\w+)`)
	exists := map[string]bool{}
	for _, name := range names {
		sql, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range statement.FindAllStringSubmatch(string(sql), -1) {
			exists[m[2]] = m[1] == "CREATE"
		}
	}
	maps.DeleteFunc(exists, func(_ string, exists bool) bool { return !exists })
	return slices.Sorted(maps.Keys(exists))
}

// TestFunctionsHoldOnlyPartsOfStoreThatTheyUse checks that the structs of a function show which tables it can reach.
func TestFunctionsHoldOnlyPartsOfStoreThatTheyUse(t *testing.T) {
	for _, p := range typed(t, "./functions/...") {
		if p.PkgPath == module+"functions" { // passes the whole store to each constructor
			continue
		}
		used := map[string]bool{} // by the path of the package of the part
		for _, s := range p.TypesInfo.Selections {
			if s.Kind() == types.MethodVal && s.Obj().Pkg() != nil {
				used[s.Obj().Pkg().Path()] = true
			}
		}
		for name, defined := range p.TypesInfo.Defs {
			field, ok := defined.(*types.Var)
			if !ok || !field.IsField() {
				continue
			}
			held := strings.TrimPrefix(types.Unalias(field.Type()).String(), "*")
			part, isPart := strings.CutSuffix(held, ".Tables")
			switch at := p.Fset.Position(name.Pos()); {
			case held == module+"internal/store.Store":
				t.Errorf("%s holds the whole store: hold the parts that the function uses, such as store.MeshTables", at)
			case isPart && strings.HasPrefix(part, module+storeParts) && !used[part]:
				t.Errorf("%s holds %s, but the function calls none of its methods", at, field.Type())
			}
		}
	}
}
