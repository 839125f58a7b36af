package sensor

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write docs/reference/formats.md")

const docPath = "../../../docs/reference/formats.md"

// TestDocumentedMappingsMatchCode compares docs/reference/formats.md with the tables of this package.
// After a change: go test ./internal/source/sensor -run Documented -update
func TestDocumentedMappingsMatchCode(t *testing.T) {
	text, err := os.ReadFile("testdata/formats.md.tmpl")
	if err != nil {
		t.Fatal(err)
	}
	want := strings.NewReplacer(
		"{{suricata mappings}}\n", mappingTable(suricataMappings),
		"{{suricata levels}}\n", levelTable("alert.severity", suricataLevels),
		"{{suricata categories}}\n", categoryTable(),
		"{{wazuh mappings}}\n", mappingTable(wazuhMappings),
		"{{wazuh levels}}\n", levelTable("rule.level", wazuhLevels),
		"{{ocsf mappings}}\n", mappingTable(ocsfMappings),
		"{{ocsf severities}}\n", ocsfSeverityTable(),
		"{{ocsf closed}}", closedStatusList(),
		"{{ocsf observables}}\n", observableTable(),
		"{{format list}}\n", formatTable(),
		"{{formats}}", formatSections(),
	).Replace(string(text))
	if strings.Contains(want, "{{") {
		t.Fatal("the template contains an unknown placeholder")
	}
	if *update {
		if err := os.WriteFile(docPath, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(docPath)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("docs/reference/formats.md differs from the code (-code +doc):\n%s", diff)
	}
}

// formatTable lists all formats with the fields by which they are detected.
func formatTable() string {
	rows := [][]string{
		{"`suricata`", "Suricata EVE", "`event_type`, with `flow_id` or an object with the name of the type"},
		{"`wazuh`", "Wazuh alerts.json and archives.json", "`rule.level`; or `agent`, `manager`, `id` and `location`"},
		{"`ocsf`", "OCSF Detection Finding", "`class_uid`"},
	}
	for _, m := range builtIn() {
		var fields []string
		for _, c := range m.when {
			fields = append(fields, "`"+c.field.String()+"`")
		}
		if m.Line != nil {
			fields[0] = "a line of text with " + fields[0]
		}
		rows = append(rows, []string{"`" + m.Format + "`", m.Product, strings.Join(fields, ", ")})
	}
	rows = append(rows, []string{"`native`", "the body of `POST /api/v1/alerts`", "`title`, `severity` and `source`"})
	return markdownTable([]string{"Name", "Records", "Detected by"}, rows)
}

// formatSections returns a section for each mapping.
func formatSections() string {
	var b strings.Builder
	for i, m := range builtIn() {
		if i > 0 {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "## %s\n", m.Product)
		if m.Note != "" {
			fmt.Fprintf(&b, "\n%s\n", m.Note)
		}
		if len(m.rows) > 0 {
			fmt.Fprintf(&b, "\n%s", mappingTable(m.rows))
		}
	}
	return b.String()
}

func markdownTable(head []string, rows [][]string) string {
	var b strings.Builder
	row := func(cells []string) {
		for i, c := range cells {
			cells[i] = strings.ReplaceAll(c, "|", `\|`)
		}
		b.WriteString("| " + strings.Join(cells, " | ") + " |\n")
	}
	row(head)
	b.WriteString(strings.Repeat("|---", len(head)) + "|\n")
	for _, r := range rows {
		row(r)
	}
	return b.String()
}

func mappingTable[T any](mappings []mapping[T]) string {
	var rows [][]string
	for _, m := range mappings {
		rows = append(rows, []string{m.from, m.to, m.note})
	}
	return markdownTable([]string{"Field of the record", "Field of the alert", "Notes"}, rows)
}

func levelTable(field string, levels []level) string {
	var rows [][]string
	for i, l := range levels {
		numbers := fmt.Sprint(l.from)
		switch {
		case i > 0 && levels[i-1].from > l.from && levels[i-1].from-1 > l.from:
			numbers = fmt.Sprintf("%d to %d", l.from, levels[i-1].from-1)
		case l.from > 1 && (i == 0 || i == len(levels)-1):
			numbers += " and above"
		}
		rows = append(rows, []string{numbers, string(l.severity)})
	}
	return markdownTable([]string{"`" + field + "`", "Severity"}, rows)
}

func categoryTable() string {
	var rows [][]string
	for _, c := range successCategories {
		groups := "any"
		if len(c.groups) > 0 {
			groups = strings.Join(c.groups, ", ")
		}
		rows = append(rows, []string{c.category, groups})
	}
	return markdownTable([]string{"`alert.category`", "Second word of the signature"}, rows)
}

func ocsfSeverityTable() string {
	var rows [][]string
	for _, s := range ocsfSeverities {
		rows = append(rows, []string{fmt.Sprint(s.id), s.caption, string(s.severity)})
	}
	return markdownTable([]string{"`severity_id`", "Caption", "Severity"}, rows)
}

func closedStatusList() string {
	var list []string
	for _, s := range closedStatuses {
		list = append(list, fmt.Sprintf("%d (%s)", s.id, s.caption))
	}
	return strings.Join(list, ", ")
}

func observableTable() string {
	var rows [][]string
	for _, o := range observableTypes {
		rows = append(rows, []string{fmt.Sprint(o.id), o.caption, o.to})
	}
	return markdownTable([]string{"`type_id`", "Caption", "Field of the alert"}, rows)
}
