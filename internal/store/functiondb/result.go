package functiondb

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uptrace/bun"

	"github.com/auroramesh/auroramesh/internal/store/sqldb"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type resultRow struct {
	bun.BaseModel `bun:"table:function_results,alias:fr"`
	AlertID       string                                  `bun:"alert_id,pk"`
	Function      string                                  `bun:"function,pk"`
	IOC           string                                  `bun:"ioc,pk"`
	At            sqldb.Timestamp                         `bun:"at"`
	Verdict       federation.VerdictLevel                 `bun:"verdict"`
	Body          sqldb.Document[federation.StoredResult] `bun:"body"`
	Report        string                                  `bun:"report"`
}

type fieldRow struct {
	bun.BaseModel `bun:"table:alert_fields,alias:af"`
	AlertID       string `bun:"alert_id,pk"`
	Function      string `bun:"function,pk"`
	IOC           string `bun:"ioc,pk"`
	Name          string `bun:"name,pk"`
	Value         string `bun:"value"`
}

// handledRow records that a version of a function has handled or raised an alert. A later result does not replace it,
// because it does not undo a triage or a note.
type handledRow struct {
	bun.BaseModel `bun:"table:function_versions,alias:fv"`
	AlertID       string `bun:"alert_id,pk"`
	Version       string `bun:"version,pk"` // NAME@VERSION, in lower case
}

func handledRows(name string, attempts []Attempt) (rows []handledRow) {
	for _, a := range attempts {
		version := strings.ToLower(name + "@" + cmp.Or(a.Version, federation.UnknownVersion))
		for _, id := range append([]string{a.Call.AlertID}, a.Raised...) {
			if id != "" && a.State == federation.CallSucceeded {
				rows = append(rows, handledRow{AlertID: id, Version: version})
			}
		}
	}
	return rows
}

func rank(l federation.VerdictLevel) int { return slices.Index(federation.VerdictLevels(), l) }

// HasResult reports whether the attempt has something to store at its alert.
func (a Attempt) HasResult() bool {
	return a.Call.AlertID != "" && (a.Result.Describes() || len(a.Skipped) > 0)
}

func resultRowOf(name string, a Attempt, at time.Time) resultRow {
	r := resultRow{AlertID: a.Call.AlertID, Function: name, At: sqldb.Stamp(at), Report: string(a.Result.Report)}
	r.Body.V = federation.StoredResult{
		Function: name, At: r.At.Time, Fields: a.Result.Fields, Verdicts: a.Result.Verdicts, Links: a.Result.Links,
		Skipped: a.Skipped, Version: a.Version,
	}
	if ioc := a.Call.Event.IOC; ioc != nil {
		sum := sha256.Sum256([]byte(ioc.Value)) // an IOC can be too long for an index
		r.IOC, r.Body.V.IOC = hex.EncodeToString(sum[:]), ioc.Value
	}
	for _, v := range a.Result.Verdicts {
		if rank(v.Level) > rank(r.Verdict) {
			r.Verdict = v.Level
		}
	}
	return r
}

// saveResults replaces the results of a function by those of the successful attempts, which may be empty.
func saveResults(ctx context.Context, p *sqldb.Pipe, name string, attempts []Attempt, at time.Time) error {
	newest := map[[2]string]resultRow{}
	alerts := map[string][]string{} // IDs by IOC
	for _, a := range attempts {
		if a.Call.AlertID == "" || a.State != federation.CallSucceeded {
			continue
		}
		r := resultRowOf(name, a, at)
		key := [2]string{r.AlertID, r.IOC}
		if newest[key], alerts[r.IOC] = r, append(alerts[r.IOC], r.AlertID); !a.HasResult() {
			delete(newest, key)
		}
	}
	if len(alerts) == 0 {
		return nil
	}
	tx, err := p.Flush(ctx)
	if err != nil {
		return err
	}
	for ioc, ids := range alerts {
		const same = "alert_id IN ? AND function = ? AND ioc = ?"
		if _, err := sqldb.DeleteInOrder(ctx,
			tx.NewDelete().Model((*resultRow)(nil)).Where(same, bun.Tuple(ids), name, ioc),
			tx.NewDelete().Model((*fieldRow)(nil)).Where(same, bun.Tuple(ids), name, ioc)); err != nil {
			return err
		}
	}
	var fields []fieldRow
	for _, r := range newest {
		for field, value := range r.Body.V.Fields {
			fields = append(fields,
				fieldRow{AlertID: r.AlertID, Function: name, IOC: r.IOC, Name: field, Value: strings.ToLower(value)})
		}
	}
	if err := sqldb.AddInsert(p, slices.Collect(maps.Values(newest)), ""); err != nil {
		return err
	}
	return sqldb.AddInsert(p, fields, "")
}

// ResultsOf returns the results of own functions for an alert, by function. The result about the whole alert comes
// before those about single IOCs.
func (s Tables) ResultsOf(ctx context.Context, alertID string) ([]federation.StoredResult, error) {
	var rows []resultRow
	err := s.db.Reader.NewSelect().Model(&rows).Where("alert_id = ?", alertID).Order("function", "ioc").Scan(ctx)
	all := make([]federation.StoredResult, len(rows))
	for i, r := range rows {
		all[i] = r.Body.V
		all[i].Report = r.Report
	}
	return all, sqldb.Failed("reading the results for the alert "+alertID, err)
}

// maxSummary limits the fields, and also the verdicts, that one alert contains, in bytes. So the alert fits in a
// message.
const maxSummary = 16 << 10

// AddResults sets the fields and the verdicts of alerts. If two results have the same field, the newer one counts. The
// worst verdicts come first. If there are very many, only [Tables.ResultsOf] has all of them.
func (s Tables) AddResults(ctx context.Context, alerts []federation.Alert) error {
	if len(alerts) == 0 {
		return nil
	}
	ids := make([]string, len(alerts))
	for i, a := range alerts {
		ids[i] = a.ID
	}
	var rows []resultRow
	if err := s.db.Reader.NewSelect().Model(&rows).Column("alert_id", "body").Where("alert_id IN ?", bun.Tuple(ids)).
		Scan(ctx); err != nil {
		return sqldb.Failed("reading the results of own functions", err)
	}
	results := map[string][]federation.StoredResult{}
	for _, r := range rows {
		results[r.AlertID] = append(results[r.AlertID], r.Body.V)
	}
	for i := range alerts {
		alerts[i].Fields, alerts[i].Verdicts = summarize(results[alerts[i].ID])
	}
	return nil
}

func summarize(results []federation.StoredResult) (fields map[string]string, verdicts []federation.Verdict) {
	slices.SortFunc(results, func(a, b federation.StoredResult) int {
		return cmp.Or(b.At.Compare(a.At), strings.Compare(a.Function, b.Function), strings.Compare(a.IOC, b.IOC))
	})
	size := 0
	for _, r := range results {
		for _, name := range slices.Sorted(maps.Keys(r.Fields)) {
			if _, isNewer := fields[name]; isNewer {
				continue
			}
			if size += len(name) + len(r.Fields[name]) + 10; size > maxSummary {
				break
			}
			if fields == nil {
				fields = map[string]string{}
			}
			fields[name] = r.Fields[name]
		}
		newer := len(verdicts)
		for _, v := range r.Verdicts {
			v.Function = r.Function
			isSame := func(o federation.Verdict) bool { return o.Function == v.Function && o.Value == v.Value }
			if !slices.ContainsFunc(verdicts[:newer], isSame) {
				verdicts = append(verdicts, v)
			}
		}
	}
	slices.SortStableFunc(verdicts, func(a, b federation.Verdict) int { return rank(b.Level) - rank(a.Level) })
	size = 0
	for i, v := range verdicts {
		if size += len(v.Value) + len(v.Text) + len(v.Function) + 60; size > maxSummary {
			return fields, verdicts[:i]
		}
	}
	return fields, verdicts
}

// DeleteAbout deletes the calls and results for locked alerts. A call that is running then stores nothing.
func DeleteAbout(ctx context.Context, tx bun.IDB, alertIDs ...string) error {
	if _, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*callRow)(nil)).Where("alert_id IN ?", bun.Tuple(alertIDs)),
		tx.NewDelete().Model((*handledRow)(nil)).Where("alert_id IN ?", bun.Tuple(alertIDs))); err != nil {
		return err
	}
	return deleteResults(ctx, tx, alertIDs)
}

// EraseResults deletes what own functions have returned for a locked alert, because it can quote the erased raw log. A
// call that is running is made again.
func EraseResults(ctx context.Context, tx bun.IDB, alertID string) error {
	if _, err := tx.NewUpdate().Model((*callRow)(nil)).Set("revision = revision + 1").Set("outcome = '{}', rule = ''").
		Where("alert_id = ?", alertID).Exec(ctx); err != nil {
		return err
	}
	return deleteResults(ctx, tx, []string{alertID})
}

// deleteResults must follow a change of the calls, which waits for a transaction that stores one of their results.
func deleteResults(ctx context.Context, tx bun.IDB, alertIDs []string) error {
	_, err := sqldb.DeleteInOrder(ctx,
		tx.NewDelete().Model((*resultRow)(nil)).Where("alert_id IN ?", bun.Tuple(alertIDs)),
		tx.NewDelete().Model((*fieldRow)(nil)).Where("alert_id IN ?", bun.Tuple(alertIDs)))
	return err
}
