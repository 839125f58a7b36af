package federation

// BlockRisk is the reason why a site leaves a value out of its block lists.
type BlockRisk string

// The risks that a person can confirm.
const (
	RiskLargeNetwork BlockRisk = "large_network"
	RiskResolver     BlockRisk = "resolver"      // a public DNS service
	RiskPrivate      BlockRisk = "private"       // a private or reserved address
	RiskOwn          BlockRisk = "own"           // a network or a domain of the site
	RiskEssential    BlockRisk = "essential"     // a service that most organisations need
	RiskPublicSuffix BlockRisk = "public_suffix" // a domain whose names belong to different owners
	RiskHarmlessFile BlockRisk = "harmless_file" // the hash of a file without content
)

// RiskAllowed is the risk of a value that covers a value of an allow list. No confirmation overrides it.
const RiskAllowed BlockRisk = "allowed"

// RiskPrivateRange is the risk of a network with a whole private or reserved range. An import does not add it.
const RiskPrivateRange BlockRisk = "private_range"
