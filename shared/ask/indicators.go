package ask

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Endpoints of the function "indicators".
var (
	ListIndicators = Endpoint[federation.IndicatorQuery, List[federation.Indicator]]{
		Function: Indicators, Name: "list", Doc: "list a page of the indicators of all sites with their sightings",
	}
	AddIndicators = Endpoint[NewIndicators, IndicatorsAdded]{
		Function: Indicators, Name: "add", Doc: "add indicators, for which all sites then watch",
	}
	WithdrawIndicators = Endpoint[WithdrawnIndicators, IndicatorsWithdrawn]{
		Function: Indicators, Name: "withdraw", Doc: "withdraw indicators of this site at all sites",
	}
	WatchedValues = Endpoint[ValuesQuery, IndicatorsFound]{
		Function: Indicators, Name: "watched", Doc: "return the active indicators among the given values",
	}
)

// MaxIndicators is the highest number of indicators in one request.
const MaxIndicators = 500

// NewIndicators is a request to add indicators of this site. Adding an active indicator again changes its reason, its
// label and its end date.
type NewIndicators struct {
	Items []IndicatorInput `json:"items"`
	// Reason, Until and TLP apply to all items that have none of their own.
	Reason string         `json:"reason,omitempty"`
	Until  *time.Time     `json:"until,omitempty"`
	TLP    federation.TLP `json:"tlp,omitempty"`
	// List is the name of the import that maintains the indicators.
	List string `json:"list,omitempty"`
	// Confirm permits telling a value to the other sites although it occurs here only in alerts that must not leave this
	// site. It also confirms values with a [federation.BlockRisk] for block lists; with List, only private addresses.
	Confirm bool `json:"confirm,omitempty"`
	// Unconfirm ends an earlier confirmation for block lists, and keeps Confirm from giving one.
	Unconfirm bool `json:"unconfirm,omitempty"`
}

// IndicatorInput is one value that sites are to watch for.
type IndicatorInput struct {
	Value string `json:"value"`
	// Type is the type of an IOC, technique or asset. Without it, the type is inferred, and a text that has no other type
	// is an asset.
	Type   string         `json:"type,omitempty"`
	Reason string         `json:"reason,omitempty"`
	Until  *time.Time     `json:"until,omitempty"`
	TLP    federation.TLP `json:"tlp,omitempty"`
	// InLargeRange marks a network as a part of a range that is very large as a whole. It then needs a confirmation.
	InLargeRange bool `json:"in_large_range,omitempty"`
}

// IndicatorsAdded is the result of [AddIndicators].
type IndicatorsAdded struct {
	Added     int `json:"added"`     // new or changed indicators
	Unchanged int `json:"unchanged"` // indicators that the site had already, or that another import maintains
	// WatchOnly is the number of values that stay out of block lists; see [federation.Indicator.WatchOnly].
	WatchOnly int `json:"watch_only,omitempty"`
	// LeftOut names the values that stay out of the block lists of this site. The pointer keeps the type comparable.
	LeftOut *[]LeftOutValues `json:"left_out,omitempty"`
}

// LeftOutValues are the values of a request that stay out of block lists for the same reason.
type LeftOutValues struct {
	Risk   federation.BlockRisk `json:"risk"`
	Count  int                  `json:"count"`
	Values []string             `json:"values"` // the first 20
	// BlockedAt is never set. The API of version 0.6.0 has it.
	BlockedAt []federation.SiteID `json:"blocked_at,omitempty"`
}

// WithdrawnIndicators is a request to withdraw indicators. Only the type and the value of each item count.
type WithdrawnIndicators struct {
	Items []IndicatorInput `json:"items"`
	// Site is the site that has added them. Default: this one. Those of a peer end only at this site.
	Site federation.SiteID `json:"site_id,omitempty"`
}

// IndicatorsWithdrawn is the result of [WithdrawIndicators].
type IndicatorsWithdrawn struct {
	Withdrawn int `json:"withdrawn"`
	// Missing lists the values that are no active indicators of this site.
	Missing []string `json:"missing"`
}

// ValuesQuery selects indicators by their values.
type ValuesQuery struct {
	Values []string `json:"values"`
}

// IndicatorsFound lists indicators.
type IndicatorsFound struct {
	Items []federation.Indicator `json:"items"`
}

// Validate returns an error for values that cannot be indicators.
func (n NewIndicators) Validate() error {
	var wrong fault.Fields
	if !validText(n.Reason, federation.MaxIndicatorReason) {
		wrong.Add("reason", n.Reason, "at most "+itoa(federation.MaxIndicatorReason)+" characters"+lengthOf(n.Reason))
	}
	if !validText(n.List, federation.MaxIndicatorList) {
		wrong.Add("list", n.List, "at most "+itoa(federation.MaxIndicatorList)+" characters"+lengthOf(n.List))
	}
	checkWatch(&wrong, "", n.Until, n.TLP)
	checkItems(&wrong, n.Items)
	for i, item := range n.Items {
		at := "items[" + strconv.Itoa(i) + "]."
		if strings.TrimSpace(item.Reason+n.Reason+n.List) == "" {
			wrong.Add("reason", "", "is required: why the sites are to watch for the value")
			break
		}
		if !validText(item.Reason, federation.MaxIndicatorReason) {
			wrong.Add(at+"reason", item.Reason,
				"at most "+itoa(federation.MaxIndicatorReason)+" characters"+lengthOf(item.Reason))
		}
		checkWatch(&wrong, at, item.Until, item.TLP)
	}
	return wrong.Err("the indicators are not valid")
}

func checkWatch(wrong *fault.Fields, at string, until *time.Time, tlp federation.TLP) {
	if until != nil && !sound(*until) {
		wrong.Add(at+"until", until.String(), "a time from 1970 to 9999")
	}
	if tlp != "" && !tlp.Valid() {
		wrong.Add(at+"tlp", string(tlp), federation.TLPForm)
	}
}

// Validate returns an error for values that no version can have stored. Only the site can check the other values,
// because older versions accept more than [NewIndicators] does.
func (w WithdrawnIndicators) Validate() error {
	var wrong fault.Fields
	if w.Site != "" && !w.Site.Valid() {
		wrong.Add("site_id", string(w.Site), federation.SiteIDForm)
	}
	items := slices.Clone(w.Items)
	for n, item := range items {
		if _, _, isText := federation.ReadIndicator(federation.Asset, item.Value); isText {
			items[n].Type = federation.Asset
		}
	}
	checkItems(&wrong, items)
	return wrong.Err("the indicators are not valid")
}

// maxInvalidItems is the number of invalid items that an error lists.
const maxInvalidItems = 20

func checkItems(wrong *fault.Fields, items []IndicatorInput) {
	if len(items) == 0 || len(items) > MaxIndicators {
		wrong.Add("items", itoa(len(items))+" items", "1 to "+itoa(MaxIndicators)+" items")
		return
	}
	invalid := 0
	for i, item := range items {
		if _, _, err := item.Read(); err != nil {
			allowed := err.Error()
			if f := fault.Of(err).Fields; len(f) > 0 {
				allowed = f[0].Allowed
			}
			wrong.Add("items["+strconv.Itoa(i)+"].value", item.Value, allowed)
			if invalid++; invalid == maxInvalidItems {
				return
			}
		}
	}
}

// Read returns the type and the value in the form in which alerts contain it.
func (i IndicatorInput) Read() (kind, value string, err error) {
	var wrong fault.Fields
	kind, value, err = federation.ReadValue(i.Type, i.Value)
	isInferredAsset := i.Type == "" && kind == federation.Asset
	switch {
	case err != nil:
		wrong = fault.Of(err).Fields
	case kind == string(federation.IP) && strings.HasSuffix(value, "/0"):
		wrong.Add("value", i.Value, "a network that does not contain every address")
	case isInferredAsset && strings.Trim(value, "0123456789.") == "":
		wrong.Add("value", i.Value, "a whole IP address; the name of a host needs the type asset")
	case isInferredAsset && strings.ContainsAny(value, ",;"):
		wrong.Add("value", i.Value, "a single value; an asset with this name needs the type asset")
	default:
		return kind, value, nil
	}
	return "", "", wrong.Err("the indicator is not valid")
}

// maxWatchedValues is the highest number of values in a [ValuesQuery].
const maxWatchedValues = 20_000

// Validate returns an error for too many values.
func (q ValuesQuery) Validate() error {
	var wrong fault.Fields
	if len(q.Values) > maxWatchedValues {
		wrong.Add("values", itoa(len(q.Values))+" values", "at most "+itoa(maxWatchedValues)+" values")
	}
	return wrong.Err("the query is not valid")
}
