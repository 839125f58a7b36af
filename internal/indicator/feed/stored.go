package feed

import (
	"errors"
	"fmt"
	"slices"
)

// StoredValues calls visit for each value that the site has from earlier imports of a list, also if it has ended.
type StoredValues func(visit func(kind, value string)) error

// WithStored returns the source with the values of its earlier imports. They decide if a table can have its values in
// several columns, so that a list that has worked keeps working. Read calls stored only in this case.
func (s Source) WithStored(stored StoredValues) Source {
	s.stored = &stored
	return s
}

// overlap compares a column with the stored values of its list.
type overlap struct {
	values  int  // the number of its distinct values that are stored
	hasKind bool // a stored value has the type of its first value
}

// overlaps returns the result for each of the columns.
func (t *table) overlaps(columns []int) ([]overlap, error) {
	all := make([]overlap, len(columns))
	if t.source.stored == nil {
		return all, nil
	}
	values := make([]map[string]bool, len(columns))
	for i, column := range columns {
		values[i] = map[string]bool{}
		for _, r := range t.rows {
			for _, v := range readCell(t.kindOf(r.cell(t.kind)), r.cell(column)) {
				values[i][v.text] = true
			}
		}
	}
	err := (*t.source.stored)(func(kind, value string) {
		for i, column := range columns {
			if values[i][value] {
				all[i].values++
			}
			all[i].hasKind = all[i].hasKind || kind == t.contents[column].first.kind
		}
	})
	return all, err
}

// chooseStored returns that of two columns from which the list was imported before. If all values are new, their types
// decide. The error asks for a column if neither fits better.
func (t *table) chooseStored(a, b int) ([]int, error) {
	if len(t.values) > 0 { // the first block decides
		return t.values, nil
	}
	found, err := t.overlaps([]int{a, b})
	switch first, second := found[0], found[1]; {
	case err != nil:
		return nil, t.unsureWithout(a, b, err)
	case first.values > second.values:
		return []int{a}, nil
	case second.values > first.values:
		return []int{b}, nil
	case first.hasKind && !second.hasKind:
		return []int{a}, nil
	case second.hasKind && !first.hasKind:
		return []int{b}, nil
	case first.hasKind:
		return nil, t.unsureWithout(a, b, errors.New("neither column has more of them"))
	}
	return nil, t.unsure(a, b)
}

// keepStored returns the columns of a table in which the one with domains may only name the providers of the addresses.
// It asks for a column if the list is new.
func (t *table) keepStored(columns []int, addresses, domains int) ([]int, error) {
	if len(t.values) > 0 { // the first block decides
		return t.values, nil
	}
	found, err := t.overlaps([]int{addresses, domains})
	switch hasAddresses, hasDomains := found[0].hasKind, found[1].hasKind; {
	case err != nil:
		return nil, t.unsureWithout(addresses, domains, err)
	case hasDomains:
		t.list.Warnings = append(t.list.Warnings, fmt.Sprintf("the list keeps the domains of column %s, which may only "+
			"name the providers of its addresses: to withdraw them, use --column %s", t.label(domains), t.label(addresses)))
		return columns, nil
	case hasAddresses:
		return slices.DeleteFunc(columns, func(i int) bool { return i == domains }), nil
	}
	both := t.label(addresses) + "," + t.label(domains)
	return nil, fmt.Errorf("%w, or both with --column %s", t.unsure(addresses, domains), both)
}

// unsureWithout is [table.unsure] if the stored values cannot be read.
func (t *table) unsureWithout(a, b int, cause error) error {
	return fmt.Errorf("%w; the stored values of the list cannot decide it: %s", t.unsure(a, b), cause.Error())
}
