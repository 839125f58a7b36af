package store

import (
	"strings"
	"testing"
	"time"

	"github.com/auroramesh/auroramesh/shared/federation"
)

func init() {
	suite = append(suite, titleSearchIgnoresCaseOfEveryLetter, indicatorSearchIgnoresCaseOfEveryLetter,
		longValueIsFoundInAnyCase)
}

func titleSearchIgnoresCaseOfEveryLetter(t *testing.T, f fixture) {
	s := f.migrated(t)
	const german, russian, greek, turkish = "Änderung der Gruppe", "Вход в систему", "ΟΔΟΣ", "İstanbul"
	const signs = `a*b?c [d] e^f-g \h 5% i_j (k|l) m.n+ {2}$ 'o'`
	for _, title := range []string{german, russian, greek, turkish, signs, "abc d 50 ixj k mxn"} {
		raise(t, s, sensorRecord(t, federation.NewAlert{Title: title}, t0))
	}
	searches := map[string]string{
		"Änderung": german, "änderung GRUPPE": german, "ÄNDERUNG": german, "вход": russian, "СИСТЕМУ": russian,
		"οδος": greek, "İSTANBUL": turkish, "istanbul": turkish, "Anderung": "", "a*c": "", "a?c": "", "***": "",
	}
	for word := range strings.FieldsSeq(signs) {
		searches[strings.ToUpper(word)] = signs
	}
	for text, want := range searches {
		var found []string
		for _, a := range must(s.PageAlerts(t.Context(), federation.AlertQuery{Text: text}))(t).Items {
			found = append(found, a.Title)
		}
		equal(t, "found by "+text, strings.Join(found, ", "), want)
	}
}

func indicatorSearchIgnoresCaseOfEveryLetter(t *testing.T, f fixture) {
	s := f.migrated(t)
	i := watchedFor("MÜNCHEN-1", "Ämter")
	i.Type, i.Reason = federation.Asset, "Угроза"
	addIndicators(t, s, t0, i, watchedFor("203.0.113.7", ""))
	for _, text := range []string{"MÜNCHEN", "münchen", "Ämter", "ämter", "Угроза", "УГРОЗА"} {
		equal(t, "found by "+text, must(s.Indicators(t.Context(), federation.IndicatorQuery{Text: text}, t0))(t).Total, 1)
	}
}

func longValueIsFoundInAnyCase(t *testing.T, f fixture) {
	s := f.migrated(t)
	folder := `C:\` + strings.Repeat("x", federation.MaxIOCValue-20) + `\`
	raiseWith(t, s, t0, federation.IOC{Type: federation.FilePath, Value: folder + "Ärger.exe"})
	for name, want := range map[string]int{"Ärger.exe": 1, "äRGER.EXE": 1, "Ärger.ex": 0, "Örger.exe": 0} {
		term := federation.SearchTerm{Type: federation.FilePath, Value: folder + name}
		found, _, err := s.FindAlerts(t.Context(), "", term, time.Time{}, 10)
		equal(t, "found by "+name, len(must(found, err)(t)), want)
	}
}
