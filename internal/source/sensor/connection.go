package sensor

import (
	"cmp"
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
	proxied          string   // the host or URL of a request in which the firewall has seen the form for a proxy
	requested        []string // the host and the URL of a web request
	port, method     string   // of the server, and of the request
	asksProxy        bool     // the request has a form that only a proxy gets
	// trustsProxy is set if the client is a proxy whenever the record has forwarded addresses.
	trustsProxy bool
	// mayBeClientPort is set if only its lower port has made a host the server. A client can choose such a port.
	mayBeClientPort bool
	// isUnconfigured is set if the sensor only logs the header, and nobody has told it that its clients are proxies.
	isUnconfigured bool
}

// addClients adds the clients behind a proxy, and reports whether they replace the client of the connection. Anybody
// can write the header, so a foreign client stays an IOC, and cannot name an asset. An own client stays as a possible
// proxy.
func (c connection) addClients(d *draft) (isProxy bool) {
	if c.isUnconfigured && c.forwardedFor != "" && !d.isOwnText(c.client) && d.corrects060() {
		c.trustsProxy = false
	}
	isTrusted := c.trustsProxy || d.isOwnText(c.client)
	isProxy = c.trustsProxy && c.forwardedFor != ""
	for text := range strings.SplitSeq(c.forwardedFor, ",") {
		if a, ok := parseAddress(text); ok && !a.IsUnspecified() && (isTrusted || !d.isOwn(a)) {
			d.address(text)
			isProxy = isProxy || isTrusted && (d.isOwn(a) || d.isOwnText(c.server))
		}
	}
	if isProxy {
		d.keepProxy(c.client)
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

// proxyPort is the usual port of web proxies. 8080 is as usual for web servers.
const proxyPort = "3128"

// behindWebProxy returns the name in a host or URL if an own client has asked an own server for this foreign site, and
// otherwise an empty string. The record must also show a proxy: a name in a request can be that of the server itself.
func (c connection) behindWebProxy(d *draft, site string) string {
	if site == "" || !d.isOwnText(c.client) || !d.isOwnText(c.server) {
		return ""
	}
	host, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(site, "http://"), "https://"), "/")
	name := hostName(host)
	if !strings.Contains(name, ".") || isInternalName(name) || d.isOwnText(host) || d.home.HasName(name) {
		return ""
	}
	return name
}

// addRequested adds the site for which a web proxy was asked. The client chooses the form of its request, so the server
// is left out only if its port or a rating shows that it is a proxy.
func (c connection) addRequested(d *draft) {
	if c.behindWebProxy(d, cmp.Or(c.rated, c.proxied)) != "" && d.corrects040() {
		d.webProxy = c.server
		isRated := c.rated != "" && c.port != "80" && c.port != "443"
		if !isRated && c.port != proxyPort {
			d.keepProxy(c.server)
		}
		return
	}
	if !c.asksProxy && c.port != proxyPort && !strings.EqualFold(c.method, "CONNECT") {
		return
	}
	for _, site := range c.requested {
		if name := c.behindWebProxy(d, site); name != "" && d.corrects050() {
			d.behindProxy = name
			d.ignore(c.server)
			if c.port != proxyPort || c.mayBeClientPort {
				d.keepProxy(c.server)
			}
			d.endpoint(append([]string{name}, c.requested...))
			return
		}
	}
}

// addTo adds the hosts behind the two addresses, and makes the draft ignore an address that only stands for them.
func (c connection) addTo(d *draft) {
	c.addRequested(d)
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

// keepProxy makes an own address an asset, even if the draft ignores it. Only text that an attacker can write says that
// it stands for another host.
func (d *draft) keepProxy(address string) {
	if a, ok := parseAddress(address); ok && d.isOwn(a) && d.corrects060() {
		d.proxies = append(d.proxies, a.String())
	}
}

// addedProxies returns the possible proxies that are no assets for another reason.
func (d *draft) addedProxies() []string {
	isAsset := func(address string) bool { return slices.Contains(d.AffectedAssets, address) }
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(d.proxies))), isAsset)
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
	Proxied          rule `yaml:"proxied"`
	Requested        rule `yaml:"requested"`
	Port             rule `yaml:"port"`
	Method           rule `yaml:"method"`
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (r *connectionRule) UnmarshalYAML(node *yaml.Node) error {
	if err := checkKeys(node, "client", "server", "translated_server", "forwarded_for", "query", "rated",
		"proxied", "requested", "port", "method"); err != nil {
		return err
	}
	type plain connectionRule
	return node.Decode((*plain)(r))
}

// added returns a rule with the fields that can become IOCs or assets.
func (r *connectionRule) added() rule {
	return rule{From: slices.Concat(r.TranslatedServer.From, r.ForwardedFor.From, r.Query.From, r.Requested.From)}
}

// addTo adds the connection in a record.
func (r *connectionRule) addTo(record node, d *draft) {
	connection{
		client: r.Client.value(record), server: r.Server.value(record), queries: r.Query.values(record),
		translatedServer: r.TranslatedServer.value(record), forwardedFor: strings.Join(r.ForwardedFor.values(record), ","),
		rated: r.Rated.value(record), requested: r.Requested.values(record), port: r.Port.value(record),
		method: r.Method.value(record), proxied: r.Proxied.value(record),
	}.addTo(d)
}
