package access

import "slices"

// Mode says whether a site requires authentication.
type Mode string

// The modes.
const (
	// OwnMachine is like [Required], but lets this machine raise alerts and read health and metrics without a key. The
	// site then listens only on loopback.
	OwnMachine Mode = "local"
	// None accepts every request. The site then listens only on loopback.
	None Mode = "none"
	// Required accepts requests with an API key, a token or a session.
	Required Mode = "required"
	// Insecure accepts every request on any address, for a site behind an authenticating proxy.
	Insecure Mode = "insecure"
)

// Modes returns every mode.
func Modes() []Mode { return []Mode{OwnMachine, None, Required, Insecure} }

// Valid reports whether m is one of the modes.
func (m Mode) Valid() bool { return slices.Contains(Modes(), m) }

// HasSignIn reports whether the console needs a session.
func (m Mode) HasSignIn() bool { return m == OwnMachine || m == Required }

// NeedsLoopback reports whether the site must not listen on another address.
func (m Mode) NeedsLoopback() bool { return m == OwnMachine || m == None }
