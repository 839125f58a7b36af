package feed

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/auroramesh/auroramesh/internal/alert/valuelist"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Texts for parts of a source that several formats leave out.
const (
	endedValues = "values whose end has passed"
	oldValues   = "values that are older than --max-age"
	patterns    = "regular expressions for paths"
	unknownType = "of a type that alerts do not contain"
)

// Types of values.
const (
	ipKind     = string(federation.IP)
	domainKind = string(federation.Domain)
	urlKind    = string(federation.URL)
	emailKind  = string(federation.Email)
	fileKind   = string(federation.FilePath)
	hashKind   = "hash" // any hash
)

// value is a value that was found in a line or a cell.
type value struct {
	kind, text   string
	isDefanged   bool // its publisher has made it unclickable, and so regards it as harmful
	inLargeRange bool // see [Item.InLargeRange]
}

func (v value) isHash() bool { return strings.HasPrefix(v.kind, hashKind) }

// hasFixedForm reports whether the form of the value shows where it ends. Paths and names can contain any text.
func (v value) hasFixedForm() bool {
	return v.isHash() || v.kind == ipKind || v.kind == domainKind || v.kind == urlKind || v.kind == emailKind
}

var (
	defanging = regexp.MustCompile(`(?i)[\[({](\.|dot|@|at|:|://)[\])}]|\bhxxps?\b`)
	// halfDefanged matches a dot with only one of its brackets.
	halfDefanged = regexp.MustCompile(`(\w)(?:\[\.|\.\])\b`)
	// fieldSeparator matches what separates a value from its note, or the cells of a table in a text.
	fieldSeparator = regexp.MustCompile(`\t|\s{2,}|\s(?:[-–—=|;]+|<-+|[-=]+>|//)\s|[,;:|]\s|\s[(|]`)
	fileExtension  = regexp.MustCompile(`\.[A-Za-z][A-Za-z0-9]{1,4}$`)
	option         = regexp.MustCompile(`^(--?|/)[A-Za-z]+$`) // of a command
	// overlayDomains are the top-level domains of networks that do not use the public DNS.
	overlayDomains    = []string{".i2p", ".zero", ".loki", ".eth"}
	programExtensions = []string{".exe", ".dll", ".bat", ".ps1", ".vbs", ".lnk"}
	// fileDomains are the top-level domains that are common as extensions of files.
	fileDomains = []string{".zip", ".sh", ".py", ".so", ".mov", ".md"}
)

// readValue reads a text that is exactly one value.
func readValue(kind, text string) (v value, ok bool) {
	if strings.ContainsAny(text, "[]") && !strings.Contains(text, `\`) {
		text = halfDefanged.ReplaceAllString(text, "$1[.]")
	}
	v.kind, v.text, ok = federation.ReadIndicator(kind, text)
	v.isDefanged = strings.ContainsAny(text, "[({xX") && defanging.MatchString(text)
	if !ok && kind == "" && (v.isDefanged || slices.Contains(overlayDomains, path.Ext(text))) {
		v.kind, v.text, ok = federation.ReadIndicator(domainKind, text) // its top-level domain is not in the public DNS
	}
	isTemplate := v.kind == urlKind && strings.Contains(strings.TrimLeft(text, "< "), "<")
	return v, ok && !isTemplate
}

// readWord returns the values with a fixed form in a text without spaces. isFirst reports whether it begins with one.
func readWord(word string) (all []value, isFirst bool) {
	if !strings.ContainsAny(word, ".:[({") && len(word) < 32 {
		return nil, false
	}
	word = strings.TrimRight(word, ",;")
	for _, pair := range []string{"()", "[]", "**", "**"} {
		if len(word) > 2 && word[0] == pair[0] && word[len(word)-1] == pair[1] {
			word = word[1 : len(word)-1]
		}
	}
	for _, text := range []string{word, strings.Trim(word, "().:")} {
		if v, ok := readValue("", text); ok && v.hasFixedForm() && strings.Count(text, ",http") == 0 {
			return []value{v}, true
		}
	}
	parts := strings.FieldsFunc(word, func(r rune) bool { return strings.ContainsRune(",;|#", r) })
	for i, part := range parts {
		if v, ok := readValue("", part); ok && v.hasFixedForm() {
			all, isFirst = append(all, v), isFirst || i == 0
		}
	}
	return all, isFirst
}

// scan contains the values with a fixed form in a text.
type scan struct {
	values  []value // those that the text lists
	inNotes int     // the number of others, which a note or a sentence only mentions
	isFirst bool    // whether the text begins with a value
}

// scanText finds the values that a text lists: the one with which it begins, further ones of the same type that follow
// directly, every hash, and defanged values that begin a field. Other values, such as the link to a report, are notes.
func scanText(text string) (s scan) {
	if networks, isRange := readRange(text); isRange {
		return scan{values: networks, isFirst: len(networks) > 0}
	}
	fields := []string{text}
	if strings.ContainsFunc(text, unicode.IsSpace) {
		fields = fieldSeparator.Split(valuelist.JoinSigns(text), -1)
	}
	isSeries := true // only values so far
	for _, field := range fields {
		words := strings.Fields(field)
		for position, word := range words {
			isArgument := position > 0 && option.MatchString(words[position-1])
			values, isFirst := readWord(word)
			isSeries = isSeries && isFirst
			s.isFirst = s.isFirst || isSeries
			for _, v := range values {
				isListed := isSeries && (len(s.values) == 0 || v.kind == s.values[0].kind)
				if isListed || v.isHash() && !isArgument || v.isDefanged && (position == 0 || isSeries) {
					s.values = append(s.values, v)
				} else {
					s.inNotes++
				}
			}
		}
	}
	return s
}

// readName reads a value without a fixed form at the beginning of a text: a path, a file name, a registry key, a user
// agent, a CVE or a technique.
func readName(text string) (value, bool) {
	agent, _, _ := strings.Cut(text, "\t")
	if v, ok := readValue("", agent); ok && v.kind == string(federation.UserAgent) {
		return v, true
	}
	for _, at := range fieldSeparator.FindAllStringIndex(text, -1) {
		// A bracket can be part of a folder, as in "Program Files (x86)".
		if text[at[1]-1] != '(' || !strings.ContainsAny(text[at[1]:], `\/`) {
			next, _, _ := strings.Cut(text[at[1]:], " ")
			if option.MatchString(next) { // the text is a command, whose program is usually harmless
				return value{}, false
			}
			text = text[:at[0]]
			break
		}
	}
	if first, rest, ok := strings.Cut(text, " "); ok && fileExtension.MatchString(first) &&
		strings.ContainsAny(first, `\/`) && !strings.ContainsAny(rest, `\/`) {
		text = first
	}
	v, ok := readValue("", text)
	isSentence := v.kind == fileKind && strings.Contains(text, " ") && !strings.ContainsAny(text, `\/`)
	return v, ok && !v.hasFixedForm() && !isSentence && strings.ContainsFunc(text, unicode.IsLetter)
}

// readCell returns the values in a cell or an attribute. The parameter kind is the type that the source states, or
// empty. Publishers often state a wrong type, so a value with a fixed form counts even if it has another type.
func readCell(kind, text string) []value {
	text = strings.TrimSpace(text)
	if networks, isRange := readRange(text); isRange && !strings.Contains(text, "\n") {
		return networks
	}
	if kind == urlKind && !strings.ContainsAny(text, "/?") { // a column of URLs can have hosts
		if v, ok := readValue("", text); ok && (v.kind == domainKind || v.kind == ipKind) {
			return []value{v}
		}
	}
	typed, isTyped := value{}, false
	if kind != "" {
		typed, isTyped = readValue(kind, text)
	}
	if isTyped && kind != fileKind && (kind != urlKind || isOneURL(text)) {
		return []value{typed}
	}
	if strings.Contains(text, "\n") && kind != fileKind {
		var all []value
		for line := range strings.Lines(text) {
			all = append(all, readCell(kind, line)...)
		}
		return all
	}
	s := scanText(text)
	switch {
	case isTyped && kind == fileKind:
		// The type file also stands for the hashes of a file.
		if s.isFirst && (s.values[0].isHash() || s.values[0].kind == urlKind && strings.Contains(text, "//")) {
			return s.values
		}
		return []value{typed}
	case len(s.values) > 0 || kind != "":
		return s.values
	}
	if first, _, _ := strings.Cut(text, "  "); !strings.ContainsAny(first, `\/`) {
		text = strings.Join(strings.Fields(text), " ") // two spaces in a cell do not end the program of a command
	}
	if v, ok := readName(text); ok {
		return []value{v}
	}
	return nil
}

var (
	// escapedText matches a text in which each backslash escapes a character, as in a regular expression.
	escapedText = regexp.MustCompile(`^([^\\]|\\[^A-Za-z0-9]|\\[dsw])*$`)
	// patternSign matches an escaped dot, a repetition, a range of characters or the end of a text.
	patternSign = regexp.MustCompile(`(^|[^\\])(\\\\)*\\\.|\.[*+]|[\])][*+?{]|\[(\^|\w-\w)|\(\w+\|\w|\\\\.*\$($|;)`)
)

// isPattern reports whether a path is a regular expression. No alert would match it.
func isPattern(path string) bool {
	return strings.Contains(path, `\`) && escapedText.MatchString(path) && patternSign.MatchString(path)
}

// isOneURL reports whether a cell is a URL without a note. Spaces belong to the URL if they are in the name of a file.
func isOneURL(text string) bool {
	words := strings.Fields(text)
	return len(words) == 1 || !fieldSeparator.MatchString(text) && fileExtension.MatchString(text) &&
		!fileExtension.MatchString(words[0]) && !strings.Contains(words[len(words)-1], "//")
}

// Results of [kindOf] that are no types of indicators.
const (
	anyKind     = "any"     // a value of any type
	contextKind = "context" // a description or a reference
	foreignKind = "foreign" // a value that alerts do not contain
)

// kindWords recognises the names that publishers give to types, columns and values. The first match counts.
var kindWords = func() (all []kindWord) {
	for _, k := range [][2]string{
		{contextKind, `desc|description|references?|refs?|report|reporter|blog|article|permalink|details?|notes?|` +
			`abuse ?(contact|e ?mail|mailbox)|^contact( ?e ?mail)?$|analyst|author|owner|submitter|` +
			`(created|modified|updated|added|reported|submitted) ?by|` +
			`comments?|virustotal|vt|uuid|message id|^(link|source|source url|text|title|id)$`},
		{foreignKind, `imphash|authentihash|ssdeep|tlsh|ja3s?|ja4|jarm|sha ?(224|384|512)|sha3|subject|wallet|bitcoin|` +
			`serial|docker|(container|oci) images?`},
		{hashKind, `md ?5|sha ?(1|2|256)?|(file)?hash(es)?|checksum`},
		{string(federation.UserAgent), `user ?agents?`},
		{string(federation.RegistryKey), `registry|regkey`},
		{string(federation.Mutex), `mutex(es)?`},
		{string(federation.CVE), `cves?|vulnerability`},
		{emailKind, `e ?mails?|sender`},
		{urlKind, `ur[li]s?`},
		{domainKind, `domains?|domainname|hostnames?|fqdn`},
		{ipKind, `ips?|ipv[46]|ipaddr(ess)?|cidr|^(netblock|subnet)$`},
		{fileKind, `files?|filename|filepath|path`},
		{federation.Asset, `^asset$`},
		{federation.Technique, `^technique$`},
		{anyKind, `c2s?|c&c|cnc|hosts?|server|address|iocs?|indicators?|command (and )?control`},
		{foreignKind, `command|commandline|cmd|cmdline|package|bundle|service|task|detection|yara|password|version`},
	} {
		all = append(all, kindWord{k[0], regexp.MustCompile(`\b(` + k[1] + `)\b`)})
	}
	return all
}()

type kindWord struct {
	kind  string
	words *regexp.Regexp
}

var wordSeparators = strings.NewReplacer("_", " ", "-", " ")

// maxKindName is the length in bytes up to which a text can be the name of a type.
const maxKindName = 40

// kindOf returns the type for which a name such as "SHA256 hash" or "ip:port" stands, or an empty string.
func kindOf(name string) string {
	if len(name) > maxKindName {
		return ""
	}
	if name = norm.NFKC.String(strings.TrimSpace(name)); !strings.ContainsAny(name, " _") { // a word, not a sentence
		name = strings.TrimSuffix(name, ".")
	}
	if strings.Contains(name, ".") {
		return ""
	}
	name = wordSeparators.Replace(strings.ToLower(name))
	for _, k := range kindWords {
		if k.words.MatchString(name) {
			return k.kind
		}
	}
	return ""
}
