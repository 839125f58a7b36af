package repocheck_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// allColumns matches a query for all columns of a table. A subquery or a function in its place has fixed columns.
var allColumns = regexp.MustCompile(
	`(?i)(Returning|Column|ColumnExpr)\("(\w+\.)?\*|RETURNING +(\w+\.)?\*|SELECT +(\w+\.\*|\* +FROM +[^(% ])`)

// After going back, this version runs on tables with further columns. A row with an unknown column cannot be scanned.
func TestStoreNamesColumnsThatItReads(t *testing.T) {
	for _, f := range files(t) {
		if f.test || !inFolders(f.dir(), "internal/store") {
			continue
		}
		if query := allColumns.FindString(f.text); query != "" {
			t.Errorf("%s contains %s: name the columns, or use ?Columns for those of the model", f.path, query)
		}
	}
}

// The functions of version 0.6.0 run on the migrated database, during an upgrade and after going back.
func TestMigrationsKeepTablesUsableForVersion060(t *testing.T) {
	const firstAfter060 = "0077"
	migrations, err := filepath.Glob("internal/store/sqldb/migrations/*/*.sql")
	if err != nil || len(migrations) == 0 {
		t.Fatalf("found %d migrations: %v", len(migrations), err)
	}
	comment := regexp.MustCompile(`--.*`)
	removal := regexp.MustCompile(`(?i)\b(DROP\s+(TABLE|COLUMN)|RENAME)\b`)
	requiredColumn := regexp.MustCompile(`(?is)\bADD\s+COLUMN\b.*\bNOT\s+NULL\b`)
	hasDefault := regexp.MustCompile(`(?i)\bDEFAULT\b`)
	for _, name := range migrations {
		if filepath.Base(name) < firstAfter060 {
			continue
		}
		for statement := range strings.SplitSeq(comment.ReplaceAllString(read(t, name), ""), ";") {
			if removal.MatchString(statement) {
				t.Errorf("%s deletes or renames what version 0.6.0 uses: %s", name, statement)
			}
			if requiredColumn.MatchString(statement) && !hasDefault.MatchString(statement) {
				t.Errorf("%s adds a column that version 0.6.0 does not write, so it needs a default: %s", name, statement)
			}
		}
	}
}
