package sensor

import "regexp"

// generalName matches a name in lower case that says nothing but that traffic has passed: a word for traffic, followed
// only by common words and numbers. Any other word can name a threat.
var generalName = regexp.MustCompile(`^(` + trafficWords + `)(\PL|` + trafficWords + `|` + commonWords + `)*$`)

const (
	trafficWords = `connections?|sessions?|firewall|flows?|dhcp|dns|tcp|udp|icmp`
	commonWords  = `accept(ed)?|allow(ed)?|permit(ted)?|pass(ed)?|open(ed)?|closed?|start(ed)?|end(ed)?|created|built|` +
		`established|finished|teardown|timeout|traffic|packet|log|event|record|match|inbound|outbound|was|ip|v[46]|https?|` +
		`request|query|lookup|response|reply|echo|lease|ack|offer|discover|inform|released?|renew(ed|al)?|assigned|granted|` +
		`expired`
)
