package console

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/federation"
)

type deliveriesPage struct {
	Summary       string
	HasUnknown    bool // whether a peer is unreachable, so that its last alerts are unknown
	Deliveries    []deliveryRow
	Left          int // number of deliveries that are not shown
	Backlog       federation.Backlog
	Drills        []drillPage
	DrillsFailed  string
	ShowLetters   bool
	Letters       []ask.DeadLetter
	LettersTotal  int
	LettersFailed string
}

const (
	maxLetters = 20 // maximum number of dead letters on the page
	maxDrills  = 5
)

// deliveryRow is a row in a table of deliveries. Its figures count the alerts of the last 24 hours, except Backlog.
type deliveryRow struct {
	Peer                                                  federation.SiteID
	From, To                                              string
	Shared, Stored, Rejected, NotShared, Backlog, Waiting string
	Pending                                               bool
	Notes                                                 []string
	Unreachable                                           bool
	Reconciled                                            string
	Missing                                               bool // whether the last reconciliation found a difference
}

func newDeliveryRow(d federation.Delivery, m mesh) deliveryRow {
	peer := string(d.Peer)
	for _, s := range m.Sites {
		if s.ID == d.Peer {
			peer = s.Name
		}
	}
	row := deliveryRow{Peer: d.Peer, From: m.Own.Name, To: peer, Shared: "–", Stored: "–", Rejected: "–", NotShared: "–",
		Backlog: "unknown", Unreachable: isUnreachable(d), Reconciled: reconciled(d.Reconciliation, m.now)}
	if d.Direction == federation.Inbound {
		row.From, row.To = row.To, row.From
	}
	if l := d.LastDay; l != nil {
		row.Stored, row.Rejected = count(l.Stored), count(l.Rejected)
		if l.Shared != nil {
			row.Shared = count(*l.Shared)
		}
		if d.Direction == federation.Outbound {
			kept := 0
			for _, n := range l.NotShared {
				kept += n.Alerts
			}
			row.NotShared = count(kept)
		}
	}
	if d.Pending != nil {
		row.Backlog, row.Pending = count(*d.Pending), *d.Pending > 0
	}
	if s := d.OldestPendingSeconds; s != nil {
		row.Waiting = "for " + meshmap.Duration(time.Duration(*s*float64(time.Second)))
	}
	if d.PassedBy != "" {
		row.Notes = append(row.Notes, "forwarded by "+string(d.PassedBy))
	}
	if d.ProvedUntil != nil {
		row.Notes = append(row.Notes, "confirmed until "+shortTime(*d.ProvedUntil, m.now))
	}
	if d.Gap != nil {
		row.Notes = append(row.Notes, d.Gap.String())
	}
	if d.Detail != "" {
		row.Notes = append(row.Notes, d.Detail)
	}
	if r := d.Reconciliation; r != nil {
		row.Missing = r.Lost+r.Duplicated+r.Extra > 0
		if d.Gap != nil {
			row.Reconciled += " since the absence"
		}
		if row.Unreachable {
			row.Reconciled += laterUnknown
		}
	}
	return row
}

// isUnreachable reports whether the origin of a delivery is unreachable, or the primary that forwards its alerts.
func isUnreachable(d federation.Delivery) bool { return !d.Reachable || d.UnreachableSince != nil }

func (k *Console) showDeliveries(w http.ResponseWriter, r *http.Request) {
	const title = "Deliveries"
	d, err := call(r.Context(), k, ask.Deliveries, ask.None{})
	if err != nil {
		k.showError(w, r, "deliveries", title, err)
		return
	}
	m := mesh{now: k.Now().UTC()}
	if t, err := call(r.Context(), k, ask.Topology, ask.None{}); err != nil {
		_ = k.errorText(r, err) // the page shows IDs instead of names
		m.Own.Name = k.Site.Name
	} else {
		m.setTopology(t)
	}
	page := newDeliveriesPage(d, m)
	if drills, err := call(r.Context(), k, ask.Drills, ask.None{}); err != nil {
		page.DrillsFailed = k.errorText(r, err)
	} else {
		for _, d := range drills.Items[:min(len(drills.Items), maxDrills)] {
			page.Drills = append(page.Drills, newDrillPage(d))
		}
	}
	if p, _ := access.PrincipalOf(r.Context()); p.May(access.AlertsRead) {
		page.ShowLetters = true
		if list, err := call(r.Context(), k, ask.ListDeadLetters, ask.Page{Limit: maxLetters}); err != nil {
			page.LettersFailed = k.errorText(r, err)
		} else {
			page.Letters, page.LettersTotal = list.Items, list.Total
		}
	}
	k.show(w, r, http.StatusOK, "deliveries", k.view(r, "deliveries", title, page))
}

func newDeliveriesPage(d federation.Deliveries, m mesh) deliveriesPage {
	p := deliveriesPage{Backlog: d.Backlog}
	rows, left := limitRows(d.Deliveries, needsAttention)
	p.Left = left
	var waiting, missing, unreachable, held int
	for _, d := range d.Deliveries {
		if d.Direction == federation.Outbound && d.Pending != nil {
			waiting += *d.Pending
		}
		if d.Reconciliation != nil {
			missing += d.Reconciliation.Lost
		}
		if isUnreachable(d) {
			unreachable++
		}
		if d.Hold != "" {
			held++
		}
	}
	for _, d := range rows {
		p.Deliveries = append(p.Deliveries, newDeliveryRow(d, m))
	}
	if len(rows) == 0 {
		return p
	}
	parts := []string{"No alert is missing"}
	if p.HasUnknown = unreachable > 0; p.HasUnknown {
		parts[0] = "No alert was missing at the last reconciliation"
	}
	if slices.ContainsFunc(d.Deliveries, func(d federation.Delivery) bool { return d.Gap != nil }) {
		parts[0] += ", apart from those of a long absence"
	}
	if missing > 0 {
		parts[0] = plural(missing, "alert") + " missing at the last reconciliation"
	}
	if held > 0 {
		if missing == 0 {
			parts = nil // a reconciliation does not count the alerts that wait
		}
		parts = slices.Insert(parts, 0, "This site holds its alerts for "+plural(held, "peer"))
	}
	if waiting > 0 {
		parts = append(parts, plural(waiting, "message")+" in the backlog")
	}
	if unreachable > 0 {
		parts = append(parts, plural(unreachable, "site")+" not reachable")
	}
	p.Summary = strings.Join(parts, ", ") + "."
	return p
}

// BacklogAlerts returns the number of messages in the backlog and its limit.
func (p deliveriesPage) BacklogAlerts() string {
	return ofLimit(count(p.Backlog.Messages), count(p.Backlog.MaxMessages), p.Backlog.MaxMessages > 0)
}

// BacklogSize returns the size of the backlog and its limit.
func (p deliveriesPage) BacklogSize() string {
	return ofLimit(byteSize(p.Backlog.Bytes), byteSize(p.Backlog.MaxBytes), p.Backlog.MaxBytes > 0)
}

func ofLimit(value, limit string, limited bool) string {
	if !limited {
		return value
	}
	return value + " of " + limit
}

// byteSize formats a size, for example "6.3 MiB" or "2 GiB".
func byteSize(n int64) string {
	value, unit := float64(n), 0
	units := []string{"bytes", "KiB", "MiB", "GiB", "TiB"}
	for value >= 1024 && unit < len(units)-1 {
		value, unit = value/1024, unit+1
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", value), ".0") + " " + units[unit]
}
