package nats

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
	"github.com/auroramesh/auroramesh/shared/subject"
)

// Local contains the parts of a sites.conf that belong to one directory and that the authority does not know. The file
// is their only record, so every writer reads them with [ReadLocal] and keeps them with [Local.Apply]. They are not
// part of [Access.Mark].
type Local struct {
	// Functions contains the users of the site's own functions by the name of the function.
	Functions map[string]FunctionUser
	// Discovery is set if leafnodes have no permission for discovery, so that it stays within the site of a hub. A
	// leafnode keeps its permissions until it connects again.
	Discovery bool
}

// FunctionUser is the user of an own function. It may only receive the requests for this function and for discovery,
// reply to them, and request the release of this function.
type FunctionUser struct {
	Site federation.SiteID
	Nkey string // public key
}

// replyTime is the time within which an own function may reply. It exceeds the highest time limit of a function.
const replyTime = "15m"

const (
	usersStart = "users: [\n"
	// discovery matches the requests with which NATS micro finds services.
	discovery = "$SRV.>"
	// discoveryLine records [Local.Discovery], also in a file without leafnodes.
	discoveryLine = "# Discovery of NATS micro stays within this site.\n"
)

// functionLine matches the user of an own function. Its groups are the key, the name and the site.
var functionLine = regexp.MustCompile(`(?m)^  \{ nkey: (U\w+), .* # own function (\S+) of (\S+)\n`)

// ReadLocal returns the local parts in the content of a sites.conf.
func ReadLocal(conf string) Local {
	l := Local{Functions: map[string]FunctionUser{}, Discovery: strings.Contains(conf, discoveryLine)}
	for _, m := range functionLine.FindAllStringSubmatch(conf, -1) {
		l.Functions[m[2]] = FunctionUser{Site: federation.SiteID(m[3]), Nkey: m[1]}
	}
	return l
}

// Apply returns the content of a sites.conf with these local parts. The users are in the same list as all others,
// because a second list in an account replaces the first.
func (l Local) Apply(conf string) string {
	if l.Discovery && !strings.Contains(conf, discoveryLine) {
		conf = strings.ReplaceAll(conf, quoted([]string{discovery}), "")
		conf = strings.Replace(conf, usersStart, discoveryLine+usersStart, 1)
	}
	var users strings.Builder
	for _, name := range slices.Sorted(maps.Keys(l.Functions)) {
		u := l.Functions[name]
		// The verbs are listed, because a permission for $SRV.* also allows a subscription to $SRV.>.
		allowed := []string{subject.Function(u.Site, "fn", name)}
		for _, verb := range []string{"$SRV.PING", "$SRV.INFO", "$SRV.STATS"} {
			allowed = append(allowed, verb, verb+"."+name, verb+"."+name+".*")
		}
		allowed = append(allowed, subject.Release(u.Site, name)+subject.InboxSuffix+".>")
		fmt.Fprintf(&users, "  { nkey: %s, allowed_connection_types: %s, permissions: { publish: { allow: [%q] }, "+
			`subscribe: { allow: ["%s"] }, allow_responses: { max: 1, expires: %q } } } # own function %s of %s`+"\n",
			u.Nkey, ownTypes, subject.Release(u.Site, name), strings.Join(allowed, `", "`), replyTime, name, u.Site)
	}
	return strings.Replace(functionLine.ReplaceAllString(conf, ""), usersStart, usersStart+users.String(), 1)
}

// denyList matches the start of a list of subjects that a leafnode does not forward. Its groups are the whole start,
// and the subjects.
var denyList = regexp.MustCompile(`(?m)^([ \t]*deny_(?:exports|imports)[ \t:=]*\[)([^\]]*)`)

// DenyDiscovery returns the configuration of a leaf in which discovery stays within the site. ok is false if the
// configuration lacks the lists of denied subjects. The server needs a restart for the change.
func DenyDiscovery(leaf string) (conf string, ok bool) {
	return deny(leaf, []string{discovery}, []string{discovery})
}

// deny adds subjects to the two lists of denied subjects in the configuration of a leaf, and reports whether both
// exist.
func deny(leaf string, exports, imports []string) (conf string, ok bool) {
	conf = denyList.ReplaceAllStringFunc(leaf, func(list string) string {
		m, missing := denyList.FindStringSubmatch(list), imports
		if strings.Contains(m[1], "exports") {
			missing = exports
		}
		missing = slices.DeleteFunc(slices.Clone(missing), func(s string) bool {
			return strings.Contains(list, strconv.Quote(s))
		})
		if len(missing) == 0 {
			return list
		}
		return m[1] + "\n" + quoted(missing) + strings.TrimPrefix(m[2], "\n")
	})
	return conf, len(denyList.FindAllString(leaf, 2)) == 2
}
