package repocheck_test

import (
	"maps"
	"path"
	"slices"
	"strings"
	"testing"
)

// storeParts is the folder with the packages of the store.
const storeParts = "internal/store"

// storeOrder lists the packages of the store. A package imports only those before it.
var storeOrder = []string{
	"pgserver", "sqldb", "pgcopy", "recoverydb",
	"restrictiondb", "accessdb", "outboxdb", "alertdb", "workdb", "logdb", "functiondb", "meshdb", "deliverydb", "audiencedb",
	"stormdb", "notifydb", "sourcedb", "casedb", "worddb", "relateddb", "querydb", "ruledb", "listdb", "indicatordb",
	"mutedb", "policydb", "intake", "logsync", "upkeep", "copydb",
}

// storeFiles returns the files of the packages of the store by package, without tests and their fixture.
func storeFiles(t *testing.T) map[string][]file {
	t.Helper()
	all := map[string][]file{}
	for _, f := range files(t) {
		if name := path.Base(f.dir()); !f.test && path.Dir(f.dir()) == storeParts && name != "dbtest" {
			all[name] = append(all[name], f)
		}
	}
	if found := slices.Sorted(maps.Keys(all)); !slices.Equal(found, slices.Sorted(slices.Values(storeOrder))) {
		t.Fatalf("%s has the packages %v, but storeOrder lists %v", storeParts, found, storeOrder)
	}
	return all
}

func TestStorePackagesImportOnlyEarlierOnes(t *testing.T) {
	for name, all := range storeFiles(t) {
		earlier := storeOrder[:slices.Index(storeOrder, name)]
		for _, f := range all {
			for _, imported := range f.imports {
				other, ok := strings.CutPrefix(imported, module+storeParts+"/")
				if ok && !slices.Contains(earlier, other) {
					t.Errorf("%s imports %s, but may only import %v: open the transaction in the later package",
						f.path, other, earlier)
				}
			}
		}
	}
}

// The parts export their steps for each other. A step needs a transaction or a pipe, which only bun and sqldb provide.
func TestFunctionsOpenNoTransactions(t *testing.T) {
	for _, f := range files(t) {
		if f.test || !inFolders(f.dir(), "functions") {
			continue
		}
		for _, imported := range f.imports {
			if imported == module+storeParts+"/sqldb" || inFolders(imported, "github.com/uptrace/bun", "database/sql") {
				t.Errorf("%s imports %s: call a method of a part of the store, which opens its own transactions", f.path, imported)
			}
		}
	}
}
