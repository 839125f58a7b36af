package feed

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/internal/source/home"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// columnContent counts the cells of a column in a sample of the rows.
type columnContent struct {
	filled, typeNames int
	values            int   // cells that begin with a value with a fixed form
	marked            int   // of these, hashes and defanged values
	contacts          int   // cells with a mailbox such as abuse@
	links             int   // cells with "://", even if they are no valid URL
	names             int   // cells with another value, such as a path
	first             value // the first of the values
	sameHost          int   // URLs with the host of the first value
}

func (c columnContent) hasContacts() bool { return 2*c.contacts > c.filled }

func (c columnContent) hasLinks() bool { return 2*c.links > c.filled }

// hasReferences reports whether nearly all values are plain links to one site, such as that of the publisher.
func (c columnContent) hasReferences() bool {
	return c.sameHost > 1 && 10*c.sameHost >= 9*c.values && c.marked == 0
}

func hostOf(v value) string {
	return home.Host(federation.IOC{Type: federation.IOCType(v.kind), Value: v.text})
}

// sample adds the rows to the content of each column. It takes the first filled cells, so it finds a sparse column.
func (t *table) sample(all []columnContent) []columnContent {
	for _, r := range t.rows {
		for i := range r.cells {
			if i == len(all) {
				all = append(all, columnContent{})
			}
			c, text := &all[i], r.cell(i)
			if c.filled == sampleRows || text == "" || text == "-" || strings.EqualFold(text, "n/a") {
				continue
			}
			if c.filled++; roleAddress.MatchString(text) {
				c.contacts++
			}
			if strings.Contains(text, "://") {
				c.links++
			}
			if s := scanText(text); s.isFirst {
				if c.values++; s.values[0].isHash() || s.values[0].isDefanged {
					c.marked++
				}
				if c.first = cmp.Or(c.first, s.values[0]); s.values[0].kind == urlKind && hostOf(s.values[0]) == hostOf(c.first) {
					c.sameHost++
				}
			} else if _, ok := readName(text); ok {
				c.names++
			} else if t.kindOf(text) != "" {
				c.typeNames++
			}
		}
	}
	return all
}

// chooseValues returns the columns with indicators. A column with a name such as "value" excludes the others, except
// for those with hashes or defanged values. Otherwise all columns count that are named after a type. If no name helps,
// the content decides.
func (t *table) chooseValues() (_ []int, err error) {
	var main, typed, marked, others []int
	for i, c := range t.contents {
		kind := t.kindOf(t.name(i))
		switch {
		case i == t.kind:
			continue
		case t.isMain(i) && (c.values+c.names > 0 || t.kind >= 0 && c.filled > 0):
			main = append(main, i)
		case kind == contextKind || kind == foreignKind || c.hasContacts() && len(t.contents) > 1:
			continue
		case kind != "" && kind != fileKind && c.values > 0 && (2*c.values >= c.filled || kind == anyKind):
			typed = append(typed, i)
		}
		if 2*c.marked > c.filled && !strings.HasPrefix(t.name(i), "cert") { // its fingerprint is no hash of a file
			marked = append(marked, i)
		}
		if c.values+c.names > 0 {
			others = append(others, i)
		}
	}
	if len(main)+len(typed) == 0 {
		if typed, err = t.chooseByContent(others, marked); err != nil {
			return nil, err
		}
	}
	if len(main) == 0 && len(typed) == 1 && t.contents[typed[0]].hasReferences() {
		for _, i := range others {
			if c := t.contents[i]; i != typed[0] && 2*c.values > c.filled && !c.hasReferences() && !slices.Contains(marked, i) {
				chosen, err := t.chooseStored(typed[0], i)
				return withColumns(chosen, marked), err
			}
		}
	}
	if addresses, domains, ok := t.findProviders(typed); ok && len(main) == 0 {
		if typed, err = t.keepStored(typed, addresses, domains); err != nil {
			return nil, err
		}
	}
	for _, chosen := range [][]int{main, typed, {t.column(valueColumns...)}} {
		if len(chosen) > 0 && chosen[0] >= 0 {
			return withColumns(chosen, marked), nil
		}
	}
	return nil, nil
}

func withColumns(columns, further []int) []int {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(columns, further))))
}

// networkColumn matches the name of a column that describes the network of an address.
var networkColumn = regexp.MustCompile(
	`(^|[_.-])(isp|asn?|as_?(name|number|org\w*)|autonomous_?system\w*|org|organi[sz]ation|provider|usage_?type|hoster|` +
		`rdns|ptr|reverse(_?dns)?)($|[_.-])`)

// findProviders finds a column of addresses and one of plain domains among the given ones, in a table that describes
// the networks of its addresses. Such a domain is often that of the provider.
func (t *table) findProviders(columns []int) (addresses, domains int, ok bool) {
	addresses, domains = -1, -1
	for _, i := range slices.Backward(columns) {
		switch c := t.contents[i]; {
		case c.first.kind == ipKind:
			addresses = i
		case c.first.kind == domainKind && c.marked == 0:
			domains = i
		}
	}
	return addresses, domains, addresses >= 0 && domains >= 0 && slices.ContainsFunc(t.names, networkColumn.MatchString)
}

// namedColumns returns the columns that [Source.Column] names, or nil if one of them does not exist.
func (t *table) namedColumns() (columns []int) {
	if i := t.column(columnName(t.source.Column)); i >= 0 && strings.Contains(t.source.Column, ",") {
		return []int{i}
	}
	for name := range strings.SplitSeq(t.source.Column, ",") {
		i := t.column(columnName(name))
		if n, err := strconv.Atoi(name); err == nil && n >= 1 {
			i = n - 1
		}
		if i < 0 {
			return nil
		}
		columns = append(columns, i)
	}
	return columns
}

// chooseByContent returns the column whose values agree best with the column of types, or else the one with the most
// values. It returns an error if another one is nearly as good. The marked columns count anyway.
func (t *table) chooseByContent(columns, marked []int) ([]int, error) {
	if len(t.values) > 0 || len(columns) == 0 { // the first block decides
		return t.values, nil
	}
	scores := map[int]int{}
	for _, i := range columns {
		c := t.contents[i]
		if scores[i] = sampleRows*(sampleRows*t.agreement(i)+c.values) + c.names; c.hasReferences() {
			scores[i] /= 2
		}
	}
	slices.SortStableFunc(columns, func(a, b int) int { return scores[b] - scores[a] })
	best := columns[0]
	for _, i := range columns[1:] {
		isClose := t.contents[i].values > 0 && 5*scores[i] >= 4*scores[best]
		if isClose && !slices.Contains(marked, i) && !slices.Contains(marked, best) {
			return t.chooseStored(best, i)
		}
	}
	// The link to a report follows its values. These can look worse, if they share a host or have placeholders.
	if i := slices.IndexFunc(t.contents, columnContent.hasLinks); t.contents[best].hasLinks() && i < best &&
		t.kindOf(t.name(i)) != contextKind && !slices.Contains(marked, best) {
		return t.chooseStored(i, best)
	}
	return []int{best}, nil
}

// unsure returns the error that asks for one of two columns.
func (t *table) unsure(a, b int) error {
	example := func(column int) string {
		return t.source.secretHider().Replace(cmp.Or(t.contents[column].first.text, t.rows[0].cell(column)))
	}
	return fault.New(fault.Invalid, "%s can have its values in column %s, such as %.80q, or in column %s, such as %.80q: "+
		"choose one with --column", t.source.Name(), t.label(a), example(a), t.label(b), example(b))
}

// plainName matches a name that needs no quotes in a command.
var plainName = regexp.MustCompile(`^[a-z][a-z0-9_.-]{0,30}$`)

// label returns the text by which --column selects a column: its name, or else its number.
func (t *table) label(column int) string {
	if name := t.name(column); plainName.MatchString(name) && t.column(name) == column {
		return t.source.secretHider().Replace(name)
	}
	return strconv.Itoa(column + 1)
}

// agreement returns the number of the first rows in which a column has a value of the type that the row states.
func (t *table) agreement(column int) (count int) {
	for _, r := range t.rows[:min(len(t.rows), sampleRows)] {
		kind := t.kindOf(r.cell(t.kind))
		if s := scanText(r.cell(column)); kind != "" && s.isFirst && strings.HasPrefix(s.values[0].kind, kind) {
			count++
		}
	}
	return count
}

// findColumns finds the meaning of the columns. A later block can add a column that was empty so far.
func (t *table) findColumns() error {
	s := t.source
	if s.Column == "" {
		t.joinNetworks()
	}
	t.kind, t.reason = t.column(typeColumns...), t.column(reasonColumns...)
	t.until, t.toIDs = slices.IndexFunc(t.names, untilColumn.MatchString), t.column("to_ids")
	t.action, t.contents = max(t.action, t.logAction()), t.sample(t.contents)
	for _, r := range t.rows {
		t.dayOrder |= dayOrderOf(r.cell(t.until))
	}
	for i, c := range t.contents {
		isNamedOtherwise := t.name(i) != "" && !t.isMain(i) && t.kindOf(t.name(i)) != anyKind &&
			!strings.Contains(t.name(i), "type")
		if t.kind < 0 && len(t.contents) > 1 && 2*c.typeNames > c.filled && (i == 0 || !isNamedOtherwise) {
			t.kind = i
		}
	}
	var err error
	if s.Column != "" {
		t.values = t.namedColumns()
	} else if t.values, err = t.chooseValues(); err != nil {
		return err
	}
	if len(t.values) == 0 {
		return fault.New(fault.Invalid,
			"no column has the values: choose one of the columns %.300q with --column, or its number",
			s.secretHider().Replace(strings.Join(t.names, ", ")))
	}
	return nil
}
