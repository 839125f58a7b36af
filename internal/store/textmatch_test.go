package store_test

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/internal/store/dbtest"
	"github.com/auroramesh/auroramesh/shared/federation"
)

func TestTextmatchOnEveryDatabase(t *testing.T) {
	dbtest.Run(t,
		titleSearchIgnoresCaseOfEveryLetter,
		indicatorSearchIgnoresCaseOfEveryLetter,
		longValueIsFoundInAnyCase,
	)
}

func titleSearchIgnoresCaseOfEveryLetter(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	const german, russian, greek, turkish = "Änderung der Gruppe", "Вход в систему", "ΟΔΟΣ", "İstanbul"
	const signs = `a*b?c [d] e^f-g \h 5% i_j (k|l) m.n+ {2}$ n'o'p`
	for _, title := range []string{german, russian, greek, turkish, signs, "abc d 50 ixj k mxn"} {
		dbtest.Raise(t, s, dbtest.SensorRecord(t, federation.NewAlert{Title: title}, dbtest.T0))
	}
	searches := map[string]string{
		"Änderung": german, "änderung GRUPPE": german, "ÄNDERUNG": german, "вход": russian, "СИСТЕМУ": russian,
		"οδος": greek, "İSTANBUL": turkish, "istanbul": turkish, "Anderung": "", "a?c": "", "änd*pe": german,
	}
	for word := range strings.FieldsSeq(signs) {
		searches[strings.ToUpper(word)] = signs
	}
	for text, want := range searches {
		var found []string
		for _, a := range dbtest.Must(s.PageAlerts(t.Context(), federation.AlertQuery{Text: text}))(t).Items {
			found = append(found, a.Title)
		}
		dbtest.Equal(t, "found by "+text, strings.Join(found, ", "), want)
	}
}

func indicatorSearchIgnoresCaseOfEveryLetter(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	i := dbtest.WatchedFor("MÜNCHEN-1", "Ämter")
	i.Type, i.Reason = federation.Asset, "Угроза"
	dbtest.AddIndicators(t, s, dbtest.T0, i, dbtest.WatchedFor("203.0.113.7", ""))
	for _, text := range []string{"MÜNCHEN", "münchen", "Ämter", "ämter", "Угроза", "УГРОЗА"} {
		dbtest.Equal(t, "found by "+text,
			dbtest.Must(s.Indicators(t.Context(), federation.IndicatorQuery{Text: text}, dbtest.T0))(t).Total, 1)
	}
}

func longValueIsFoundInAnyCase(t *testing.T, f dbtest.Fixture) {
	s := f.Migrated(t)
	folder := `C:\` + strings.Repeat("x", federation.MaxIOCValue-20) + `\`
	dbtest.RaiseWith(t, s, dbtest.T0, federation.IOC{Type: federation.FilePath, Value: folder + "Ärger.exe"})
	for name, want := range map[string]int{"Ärger.exe": 1, "äRGER.EXE": 1, "Ärger.ex": 0, "Örger.exe": 0} {
		term := federation.SearchTerm{Type: federation.FilePath, Value: folder + name}
		found, _, err := s.FindAlerts(t.Context(), "", term, time.Time{}, 10)
		dbtest.Equal(t, "found by "+name, len(dbtest.Must(found, err)(t)), want)
	}
}
