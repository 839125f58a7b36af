package history

import "time"

// table says how the rows of a table are copied. Columns with a time go back by the age of the copy.
type table struct {
	name   string
	time   string            // column that separates the finished work from the open one; may be empty
	where  string            // further condition; may be empty
	maxAge time.Duration     // after which the site would have deleted the rows; 0: never
	values map[string]string // expressions for the columns that differ; an empty one lets the database choose
}

const month = 30 * 24 * time.Hour

// In the expressions, $P stands for the eight digits with which the IDs of a copy begin, and $N for its first position.

func id(column string) string { return "'$P' || substr(" + column + ", 9)" }

// endingInID is [id] for the end of a text.
func endingInID(c string) string {
	return "substr(" + c + ", 1, length(" + c + ") - 36) || '$P' || substr(" + c + ", length(" + c + ") - 27)"
}

func position(column string) string {
	return "CASE " + column + " WHEN 0 THEN 0 ELSE " + column + " + $N END"
}

var ofAlert = map[string]string{"alert_id": id("alert_id")}

var tables = []table{
	{name: "alerts", time: "created_at", values: map[string]string{
		"id": id("id"), "origin_alert_id": id("origin_alert_id"),
		"match_key":  "CASE match_key WHEN '' THEN '' ELSE " + id("match_key") + " END",
		"dedup_hash": "COALESCE((SELECT hash FROM hashes WHERE alert_id = id), " + id("dedup_hash") + ")",
	}},
	{name: "alert_marks", time: "created_at", values: ofAlert},
	{name: "alert_assets", time: "first_seen_at", values: ofAlert},
	{name: "occurrences", time: "at", values: ofAlert},
	{name: "published_alerts", time: "published_at", values: ofAlert},
	{name: "site_log", time: "at", where: "about LIKE 'alert/%' OR about LIKE 'case/%'", values: map[string]string{
		"id": id("id"), "about": endingInID("about"), "about_id": endingInID("about_id"), "stray_at": "NULL",
		"position": position("position"), "origin_position": position("origin_position"),
	}},
	{name: "site_log", time: "at", where: "kind LIKE 'indicator%'", maxAge: month, values: map[string]string{
		"id": id("id"), "position": position("position"), "origin_position": position("origin_position"),
	}},
	{name: "indicators", where: "withdrawn", maxAge: month, values: map[string]string{
		"id": id("id"), "value": "'$P' || value", "head": "'$P' || head", "entry_id": id("entry_id"),
	}},
	{name: "cases", values: map[string]string{"id": id("id"), "state": "replace(state, id, " + id("id") + ")"}},
	{name: "case_alerts", values: map[string]string{"about": endingInID("about"), "case_id": id("case_id")}},
	{name: "notifications", maxAge: month, values: map[string]string{"id": "", "about": "'$P' || about", "done_at": "at"}},
}

// The shift itself moves behind its copies in the site log, and the peers have read all of it.
var moveShift = []string{
	"UPDATE site_log SET position = " + position("position") + ", origin_position = " + position("origin_position"),
	"UPDATE site_log_head SET position = position + $N, announced = announced + $N",
	"UPDATE log_peers SET read_upto = read_upto + $N, announced = announced + $N, sent = sent + $N, gaps = '{}'",
}

// finish derives what the changes of the copied alerts would have caused.
var finish = []string{
	"DELETE FROM open_touches WHERE substr(entry_id, 9) NOT IN (SELECT substr(entry_id, 9) FROM touches)",
	"DELETE FROM alert_totals",
}
