package ask

import (
	"regexp"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// ImportIndicators is the endpoint of the function "indicators" that imports a list.
var ImportIndicators = Endpoint[IndicatorImport, IndicatorsImported]{
	Function: Indicators, Name: "import", Doc: "replace the indicators of a list with its current values",
}

// ImportTimeout is the time limit of one request to [ImportIndicators].
const ImportTimeout = 25 * time.Second

// IndicatorImport is a request to replace the indicators of a list with its current values. The site adds the new
// values, extends the known ones and withdraws the missing ones.
type IndicatorImport struct {
	List string `json:"list"` // name of the list
	// Items contains all values of the list. A list that does not fit in one request is in a file instead.
	Items []IndicatorInput `json:"items,omitempty"`
	// SHA256 identifies an uploaded file with one item per line, as JSON. The file may be compressed with gzip.
	SHA256 string `json:"sha256,omitempty"`
	// Empty replaces Items and SHA256 if all values of the list have ended.
	Empty bool `json:"empty,omitempty"`
	// Keep contains values that the import does not withdraw although they are missing, for example because their rows
	// are damaged. Only the type and the value of each item count.
	Keep []IndicatorInput `json:"keep,omitempty"`
	// Until and TLP apply to all items that have none of their own.
	Until *time.Time     `json:"until,omitempty"`
	TLP   federation.TLP `json:"tlp,omitempty"`
	// Confirm permits an import that withdraws more than half of the list.
	Confirm bool `json:"confirm,omitempty"`
	// SharesRestricted also imports the values that occur here only in alerts that must not leave the site. Without it,
	// the import leaves them out, because all sites would receive them.
	SharesRestricted bool `json:"share_restricted,omitempty"`
	// Private lets private and reserved addresses into block lists, and imports whole ranges such as 10.0.0.0/8.
	Private bool `json:"private,omitempty"`
	// DryRun changes nothing. The result says what the import would change.
	DryRun bool `json:"dry_run,omitempty"`
	// Skip continues an import: see [IndicatorsImported].
	Skip int `json:"skip,omitempty"`
}

// IndicatorsImported is the result of [ImportIndicators].
type IndicatorsImported struct {
	Values    int `json:"values"` // distinct values in the list
	Added     int `json:"added"`  // new, changed or extended indicators
	Withdrawn int `json:"withdrawn"`
	// Excluded is the number of values that the import did not add, because a person has withdrawn them.
	Excluded int `json:"excluded"`
	// Restricted is the number of values that the import did not add; see [IndicatorImport.SharesRestricted].
	Restricted int `json:"restricted,omitempty"`
	// More is set if the import is not complete. To continue, send the same request with Skip set to Next.
	More bool `json:"more"`
	Next int  `json:"next"`
	// Private is the number of whole private and reserved ranges that were left out. Values does not count them.
	Private int `json:"private,omitempty"`
	// WatchOnly is the number of values that stay out of block lists until they are confirmed.
	WatchOnly int `json:"watch_only,omitempty"`
	// LeftOut names the values that stay out of the block lists of this site. The pointer keeps the type comparable.
	LeftOut *[]LeftOutValues `json:"left_out,omitempty"`
	// Preview is set after a dry run.
	Preview *ImportPreview `json:"preview,omitempty"`
}

// ImportPreview names the first 100 values that an import would add or extend, and the first 100 that it would
// withdraw.
type ImportPreview struct {
	Added     []string `json:"added,omitempty"`
	Withdrawn []string `json:"withdrawn,omitempty"`
	// NeedsConfirm is set if the import would fail without [IndicatorImport.Confirm].
	NeedsConfirm bool `json:"needs_confirm"`
}

var sha256Pattern = regexp.MustCompile(`^[0-9a-f]{64}$`)

// Validate returns an error for a missing name, for values that cannot be indicators, and unless the request has
// exactly one of Items, SHA256 and Empty.
func (n IndicatorImport) Validate() error {
	var wrong fault.Fields
	if strings.TrimSpace(n.List) == "" || !validText(n.List, federation.MaxIndicatorList) {
		wrong.Add("list", n.List, "1 to "+itoa(federation.MaxIndicatorList)+" characters")
	}
	checkWatch(&wrong, "", n.Until, n.TLP)
	if n.Skip < 0 {
		wrong.Add("skip", itoa(n.Skip), "0, or the value of next in the previous response")
	}
	if len(n.Keep) > 0 {
		var kept fault.Fields
		checkItems(&kept, n.Keep)
		for _, f := range kept {
			wrong.Add("keep"+strings.TrimPrefix(f.Name, "items"), f.Value, f.Allowed)
		}
	}
	switch {
	case n.Empty && (n.SHA256 != "" || len(n.Items) > 0):
		wrong.Add("empty", "true", "false for a list with items or sha256")
	case n.Empty:
	case n.SHA256 != "" && len(n.Items) > 0:
		wrong.Add("sha256", n.SHA256, "either items or sha256")
	case n.SHA256 != "" && !sha256Pattern.MatchString(n.SHA256):
		wrong.Add("sha256", n.SHA256, "64 characters of 0-9 and a-f")
	case n.SHA256 != "":
	case len(n.Items) == 0 || len(n.Items) > MaxIndicators:
		wrong.Add("items", itoa(len(n.Items))+" items", "1 to "+itoa(MaxIndicators)+" items, or a file in sha256")
	default:
		if err := (NewIndicators{Items: n.Items, List: "-"}).Validate(); err != nil { // the name is checked above
			wrong = append(wrong, fault.Of(err).Fields...)
		} else {
			checkListed(&wrong, n.Items)
		}
	}
	return wrong.Err("the import is not valid")
}

// checkListed rejects the texts without a type that could only be the name of an asset, as the readers of lists do.
// Otherwise the lines of an error page would become indicators.
func checkListed(wrong *fault.Fields, items []IndicatorInput) {
	for i, item := range items {
		if _, _, ok := federation.ReadIndicator(item.Type, item.Value); !ok {
			wrong.Add("items["+itoa(i)+"].value", item.Value, federation.IndicatorForm+"; a host needs the type asset")
		}
	}
}
