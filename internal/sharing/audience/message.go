package audience

import (
	"encoding/json"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// Message is a shared alert exactly as its origin has signed it.
type Message struct {
	Payload json.RawMessage  `json:"payload"`
	Proof   federation.Proof `json:"proof"`
}

// SignedAlert is a verified message with its decoded payload.
type SignedAlert struct {
	Message
	Alert *federation.SharedAlert
}
