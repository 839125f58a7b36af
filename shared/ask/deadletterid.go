package ask

import (
	"strconv"

	"github.com/auroramesh/auroramesh/shared/fault"
)

// DeadLetterID identifies a dead letter within its site.
type DeadLetterID struct {
	ID uint64 `json:"id"` // its sequence in the stream
}

// DeadLetterIDForm describes a valid ID in error messages.
const DeadLetterIDForm = "a whole number from 1 on"

// ParseDeadLetterID parses the decimal form of an ID.
func ParseDeadLetterID(s string) (DeadLetterID, error) {
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil || n == 0 {
		return DeadLetterID{}, invalidDeadLetterID(s)
	}
	return DeadLetterID{ID: n}, nil
}

// Validate returns an error if the ID is 0.
func (l DeadLetterID) Validate() error {
	if l.ID == 0 {
		return invalidDeadLetterID("0")
	}
	return nil
}

func invalidDeadLetterID(s string) error {
	var wrong fault.Fields
	wrong.Add("id", s, DeadLetterIDForm)
	return wrong.Err("the id of a dead letter is not valid")
}
