package console

import (
	"fmt"
	"html/template"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/internal/mesh/meshmap"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// templateFuncs are the functions that templates use to format values. Times are in UTC, because the sites of a mesh
// may be in different time zones.
var templateFuncs = template.FuncMap{
	"asset":      assetPath,
	"icon":       icon,
	"words":      func(s any) string { return strings.ReplaceAll(fmt.Sprint(s), "_", " ") },
	"delivery":   deliveryState,
	"stamp":      func(t any) string { return moment(t).Format("2006-01-02 15:04:05Z") },
	"clock":      func(t any) string { return moment(t).Format("2006-01-02 15:04:05") },
	"why":        meshmap.CauseText,
	"ms":         meshmap.Milliseconds,
	"percent":    meshmap.Percent,
	"row":        newAlertRow,
	"seen":       seen,
	"attention":  attentionText,
	"plural":     plural,
	"count":      count,
	"valueHref":  valueHref,
	"capitalise": func(s any) string { return capitalise(fmt.Sprint(s)) },
	// figure shows an unknown number as "?", not as 0.
	"figure": func(n *int) string {
		if n == nil {
			return "?"
		}
		return strconv.Itoa(*n)
	},
}

func moment(t any) time.Time {
	switch t := t.(type) {
	case time.Time:
		return t.UTC()
	case *time.Time:
		if t != nil {
			return t.UTC()
		}
	}
	return time.Time{}
}

// capitalise returns s with a capital first letter and spaces instead of underscores.
func capitalise(s string) string { return upperFirst(strings.ReplaceAll(s, "_", " ")) }

// upperFirst returns s with a capital first letter.
func upperFirst(s string) string {
	if s == "" {
		return ""
	}
	return strings.ToUpper(s[:1]) + s[1:]
}

// errorSentence returns the message of an error with its fields, as a sentence.
func errorSentence(err error) string {
	if s := err.Error(); s != "" {
		return upperFirst(s) + "."
	}
	return ""
}

// deliveryState returns the text for the state of a delivery.
func deliveryState(s federation.DeliveryState) string {
	switch s {
	case federation.DeliveryNotShared:
		return "not shared"
	case federation.DeliveryRejected:
		return "rejected"
	}
	return string(s)
}
