package outboxdb

import (
	"slices"
	"uuid"

	"github.com/auroramesh/auroramesh/internal/kit/uuids"
	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// maxReceiptItems limits the size of one message.
const maxReceiptItems = 200

// Receipt names completed work of one target or one own function. It has no content of an alert, so that erasures need
// not search it.
type Receipt struct {
	Target   string      `json:"target,omitempty"`
	Function string      `json:"function,omitempty"`
	Items    []Completed `json:"items"`
}

// Completed is a notification or a call that needs no further attempt.
type Completed struct {
	ID       string `json:"id"`                 // of the call, or what the notification is about
	Revision int    `json:"revision,omitempty"` // of the call, before its last attempt
	Failed   bool   `json:"failed,omitempty"`
	// Alias is a second ID for work about a new local alert. It names the first record instead of the alert.
	Alias string `json:"alias,omitempty"`
}

// Alias returns [Completed.Alias] for a kind of work and a result of alertdb.FirstRecords.
func Alias(kind, record string) string {
	return uuids.OfName(uuids.URLs, []byte(kind+"/"+record)).String()
}

// Messages returns the messages that copy the receipt to JetStream.
func (r Receipt) Messages(own federation.SiteID) (out []Outgoing) {
	for some := range slices.Chunk(r.Items, maxReceiptItems) {
		payload, err := federation.Marshal(Receipt{r.Target, r.Function, some})
		if err != nil {
			panic(err) // cannot fail for texts and numbers
		}
		out = append(out, Outgoing{Subject: subject.Receipt(own), MsgID: uuid.New().String(), Payload: payload})
	}
	return out
}
