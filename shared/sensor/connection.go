package sensor

import (
	"net/netip"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// connection has the values of a record that show who is behind a proxy, a resolver or NAT. Each can be empty.
type connection struct {
	client, server   string
	translatedServer string   // the address of the server after NAT
	forwardedFor     string   // as in the header X-Forwarded-For
	queries          []string // the names for which the client has asked the server
	rated            string   // the host or URL that the firewall has found on a list or in a malicious category
	// trustsProxy is set if the client is a proxy whenever the record has forwarded addresses.
	trustsProxy bool
}

// addClients adds the clients behind a proxy, and reports whether they replace the client of the connection. Anybody
// can write the header, so a foreign client stays an IOC, and cannot name an asset.
func (c connection) addClients(d *draft) (isProxy bool) {
	isTrusted := c.trustsProxy || d.isOwnText(c.client)
	isProxy = c.trustsProxy && c.forwardedFor != ""
	for text := range strings.SplitSeq(c.forwardedFor, ",") {
		if a, ok := parseAddress(text); ok && !a.IsUnspecified() && (isTrusted || !d.isOwn(a)) {
			d.address(text)
			isProxy = isProxy || isTrusted && (d.isOwn(a) || d.isOwnText(c.server))
		}
	}
	return isProxy
}

// addQueries adds the names that were queried.
func (c connection) addQueries(d *draft) {
	for _, name := range c.queries {
		d.host(name, false)
	}
}

// hasResolver reports whether the server has only answered a query. An own server that a foreign host asks is a victim.
func (c connection) hasResolver(d *draft) bool {
	return len(c.queries) > 0 && (d.isOwnText(c.client) || !d.isOwnText(c.server))
}

// isPublished reports whether NAT leads a foreign client to a server of the site. For an own client, it can instead
// lead from a malicious address to a sinkhole or a proxy.
func (c connection) isPublished(d *draft) bool {
	return d.isOwnText(c.translatedServer) && !d.isOwnText(c.client)
}

// hasWebProxy reports whether an own client has asked an own server for a foreign site. Only the rating shows this: any
// other name in a request can be that of the server itself.
func (c connection) hasWebProxy(d *draft) bool {
	if c.rated == "" || !d.isOwnText(c.client) || !d.isOwnText(c.server) {
		return false
	}
	host, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(c.rated, "http://"), "https://"), "/")
	name := hostName(host)
	return strings.Contains(name, ".") && !isInternalName(name) && !d.isOwnText(host) && !d.home.HasName(name)
}

// addTo adds the hosts behind the two addresses, and makes the draft ignore an address that only stands for them.
func (c connection) addTo(d *draft) {
	if c.hasWebProxy(d) && d.corrects040() {
		d.webProxy = c.server
	}
	if c.forwardedFor == "" && len(c.queries) == 0 && !c.isPublished(d) || !d.corrects040() {
		return
	}
	if c.isPublished(d) {
		if d.address(c.translatedServer); !d.isOwnText(c.server) {
			d.addHome(c.server)
			d.ignore(c.server)
		}
	}
	if c.addClients(d) {
		d.ignore(c.client)
	}
	if c.addQueries(d); c.hasResolver(d) {
		d.ignore(c.server)
	}
}

// ignore makes [draft.address] ignore an address.
func (d *draft) ignore(address string) {
	if a, ok := parseAddress(address); ok {
		d.ignored = append(d.ignored, a)
	}
}

// requestURL returns the URL of a request whose host and path are separate, or an empty string.
func requestURL(host, path string) string {
	if host == "" || !strings.HasPrefix(path, "/") {
		return ""
	}
	return "http://" + host + path
}

// requestedHost returns the name among the values of a server, or an empty string. An address counts only if it
// follows the address of the server, because the request has then named it.
func requestedHost(values []string) string {
	for i, v := range slices.Backward(values) {
		a, err := netip.ParseAddr(v)
		if !strings.Contains(v, "/") && strings.Contains(v, ".") && (err != nil || i > 0 && a.Is4()) {
			return v
		}
	}
	return ""
}

// connectionRule names the fields of a [connection] in a mapping.
type connectionRule struct {
	Client           rule `yaml:"client"`
	Server           rule `yaml:"server"`
	TranslatedServer rule `yaml:"translated_server"`
	ForwardedFor     rule `yaml:"forwarded_for"`
	Query            rule `yaml:"query"`
	Rated            rule `yaml:"rated"`
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (r *connectionRule) UnmarshalYAML(node *yaml.Node) error {
	if err := checkKeys(node, "client", "server", "translated_server", "forwarded_for", "query", "rated"); err != nil {
		return err
	}
	type plain connectionRule
	return node.Decode((*plain)(r))
}

// added returns a rule with the fields that can become IOCs or assets.
func (r *connectionRule) added() rule {
	return rule{From: slices.Concat(r.TranslatedServer.From, r.ForwardedFor.From, r.Query.From)}
}

// addTo adds the connection in a record.
func (r *connectionRule) addTo(record node, d *draft) {
	connection{
		client: r.Client.value(record), server: r.Server.value(record), queries: r.Query.values(record),
		translatedServer: r.TranslatedServer.value(record), forwardedFor: strings.Join(r.ForwardedFor.values(record), ","),
		rated: r.Rated.value(record),
	}.addTo(d)
}
