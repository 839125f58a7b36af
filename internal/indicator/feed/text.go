package feed

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/auroramesh/auroramesh/internal/alert/valuelist"
	"github.com/auroramesh/auroramesh/internal/sharing/label"
	"github.com/auroramesh/auroramesh/shared/federation"
)

var (
	commentStart = regexp.MustCompile(`^(#|;|//|!|\[Adblock)`)
	commentEnd   = regexp.MustCompile(`\s#.*`)
	// referenceHeading matches the heading above the links to further reading.
	referenceHeading = regexp.MustCompile(
		`(?i)^[#=* ]*(\w+ )?(references?|sources?|further reading|see also|more information)[:* ]*$`)
	// blockRule matches a line of a hosts file, dnsmasq or Unbound. One of its groups has the names.
	blockRule = regexp.MustCompile(
		`^(?:0\.0\.0\.0|127\.0\.[01]\.1|255\.255\.255\.255|::1?|f[ef]0[02]::[0-3]|fe80::1%\w+)` +
			`\s+(.+)|^(?:address|server|local)=/(.+)/|^local-zone:\s*"([^"]+)"`)
	// cosmeticRule matches the rule of an ad blocker that changes a page of a harmless site.
	cosmeticRule = regexp.MustCompile(`^[\w.,~*-]+#[@?$%]*#`)
	// captioned matches a line such as "SHA256 hash: VALUE" or "domain VALUE".
	captioned = regexp.MustCompile(`^([A-Za-z][\w &()/-]{0,39}?)\s*(?:[:=\t|,]|\s-\s)\s*(\S.*)$|^\.?([\w&-]+)\s+(\S+)$`)
	anyHash   = regexp.MustCompile(`\b[0-9a-fA-F]{32}`)
	// analysisLink matches the pages of public services that analyse or describe a sample.
	analysisLink = regexp.MustCompile(`^https?://([\w-]+\.)*(virustotal\.com|tria\.ge|any\.run|abuse\.ch|urlscan\.io|` +
		`hybrid-analysis\.com|joesandbox\.com|mitre\.org)/`)
	// localNames are the names that each hosts file contains.
	localNames = regexp.MustCompile(`^(localhost(\.localdomain)?|local|broadcasthost|ip6-\w+|0\.0\.0\.0)$`)
)

// textReader reads a list with one value per line, or the notes of an analyst.
type textReader struct {
	source Source
	list   List
	zone   zone
	// isReport is set if the text defangs values or has references. Its plain links are then probably harmless.
	isReport       bool
	namesFiles     bool           // it has hashes or names of programs
	isFilter       bool           // it has rules of an ad blocker
	isMostlyFilter bool           // most of its lines are such rules
	separator      string         // see [findSeparator]
	notes          int            // the most separators in a line that begins with no URL
	sentences      int            // lines with several words and no value
	firstFile      string         // the place of the first file name
	inReferences   bool           // the last heading announced references
	tlp            federation.TLP // from a line without values; it applies to the whole text
}

// readText reads the values in the lines of a text.
func (s Source) readText(c *content) (List, error) {
	r := textReader{source: s}
	err := c.eachBlock(func(lines []byte, first int) ([]byte, error) {
		all, rules := strings.Split(string(lines), "\n"), len(adBlockRule.FindAllIndex(lines, -1))
		r.isFilter = r.isFilter || rules > 0
		r.isMostlyFilter = r.isMostlyFilter || 2*rules >= len(all)-1 || strings.HasPrefix(all[0], "[Adblock")
		if r.separator == "" && !r.isFilter {
			r.separator = findSeparator(all)
		}
		return nil, r.readLines(all, first)
	})
	r.omitLikePatterns()
	if r.sentences >= notesFrom {
		r.omitFiles()
	}
	r.list.restrictAll(r.tlp)
	return r.list, err
}

// readLines reads a block of lines, from the one with the number first.
func (r *textReader) readLines(lines []string, first int) error {
	programs := 0
	for _, line := range lines {
		line = strings.TrimSpace(line)
		if slices.Contains(programExtensions, path.Ext(line)) && !strings.Contains(line, "/") {
			programs++
		}
		r.namesFiles = r.namesFiles || !commentStart.MatchString(line) && anyHash.MatchString(line) &&
			slices.ContainsFunc(scanText(line).values, value.isHash)
		r.isReport = r.isReport || !commentStart.MatchString(line) &&
			(strings.ContainsAny(line, "[({") && defanging.MatchString(line) || referenceHeading.MatchString(line))
	}
	r.namesFiles = r.namesFiles || 20*programs > len(lines) // a long list of domains can have a stray one
	for i, line := range lines {
		line = strings.TrimSpace(line)
		switch where := "line " + strconv.Itoa(first+i); {
		case line == "":
			r.inReferences = r.inReferences && !strings.Contains(lines[max(i-1, 0)], "://")
		case referenceHeading.MatchString(line):
			r.inReferences = true
		case commentStart.MatchString(line):
			r.inReferences, r.tlp = false, label.Strictest(r.tlp, label.InText(line))
		case cosmeticRule.MatchString(line):
			r.list.omit(where, "rules of an ad blocker that only change a page")
		case i+1 < len(lines) && isWrapped(line, lines[i+1]):
			r.list.reject(where, line, "a URL that continues on the next line")
		default:
			r.readLine(where, line)
		}
		if err := r.list.checkGrowth(r.source); err != nil {
			return err
		}
	}
	return nil
}

// notesFrom is the number of sentences from which a text counts as the notes of an analyst.
const notesFrom = 5

// omitFiles removes the file names if the text is mainly about other values. Notes quote commands, and so name harmless
// programs such as explorer.exe.
func (r *textReader) omitFiles() {
	others := slices.DeleteFunc(slices.Clone(r.list.Items), func(i Item) bool { return i.Type == fileKind })
	if files := len(r.list.Items) - len(others); files < len(others) {
		for range files {
			r.list.skip(r.firstFile, "file names in a text with notes")
		}
		r.list.Items = others
	}
}

// omitLikePatterns removes the paths if most of them were regular expressions. The others only lack the signs of one.
func (r *textReader) omitLikePatterns() {
	i := slices.IndexFunc(r.list.Omitted, func(o Omission) bool { return o.What == patterns })
	if i < 0 {
		return
	}
	others := slices.DeleteFunc(slices.Clone(r.list.Items), func(i Item) bool { return i.Type == fileKind })
	if paths := len(r.list.Items) - len(others); paths < r.list.Omitted[i].Count {
		for range paths {
			r.list.skip(r.firstFile, patterns)
		}
		r.list.Items = others
	}
}

// isWrapped reports whether the query of a URL continues on the next line.
func isWrapped(line, next string) bool {
	return strings.ContainsAny(line[len(line)-1:], "?&") && strings.Contains(line, "//") &&
		strings.HasPrefix(next, " ") && strings.Contains(next, "=") && valuelist.Bullet(strings.TrimSpace(next)) == ""
}

func (r *textReader) readLine(where, line string) {
	e := entry{where: where, Item: Item{TLP: label.InText(line)}}
	line = strings.TrimSpace(commentEnd.ReplaceAllString(line, ""))
	if why := r.source.exclusionInLine(line); why != "" {
		r.list.skipEnded(where, why)
		return
	}
	if r.zone.readHeader(line) {
		r.tlp = label.Strictest(r.tlp, e.TLP)
		r.list.omit(where, "records that describe a zone")
		return
	}
	line, ok := r.zone.withDomain(line)
	if !ok {
		r.list.reject(where, line, `a name that ends with that of its zone: begin the file with "$ORIGIN ZONE."`)
		return
	}
	if rule := blockRule.FindStringSubmatch(line); rule != nil {
		for name := range strings.FieldsSeq(strings.ReplaceAll(strings.Join(rule[1:], " "), "/", " ")) {
			if !localNames.MatchString(name) {
				r.list.addCell(r.source, e, domainKind, name)
			}
		}
		return
	}
	if r.isFilter && isFilterRule(line) && !isPlainURL(line, r.isMostlyFilter) {
		r.list.addFilterRule(r.source, e, line)
		return
	}
	marker := valuelist.Bullet(line)
	text := strings.TrimFunc(line[len(marker):], func(r rune) bool { return r == '|' || unicode.IsSpace(r) })
	if strings.Trim(text, "-=*_~+|:`. ") == "" {
		return // a rule, or the border of a table
	}
	if _, isRange := readRange(text); isRange {
		r.list.addCell(r.source, e, ipKind, text)
		return
	}
	notes := strings.Count(withTabs(text, r.separator), "\t") - strings.Count(text, "\t")
	text = withTabs(text, r.separator)
	s := r.scanLine(text)
	if isURL := s.isFirst && len(s.values) > 0 && s.values[0].kind == urlKind; !isURL {
		r.notes = max(r.notes, notes)
	} else if notes > max(r.notes, 1) {
		r.list.omit(where, "text after "+r.separator+" that may be part of its URL (quote the URL, and use --format csv)")
	}
	if s.isFirst && len(s.values) == 1 && s.values[0].kind == urlKind && s.inNotes == 0 && !r.isReport &&
		strings.Contains(text, " ") && !strings.HasSuffix(s.values[0].text, "/") && isOneURL(text) {
		r.list.reject(where, text, "a URL with a space, or one with a note: write %20 for a space, and # before a note")
		r.list.keep(s.values)
		return
	}
	if len(s.values) > 0 && s.values[0].kind == urlKind && !s.values[0].isDefanged && strings.Contains(text, "://") &&
		(r.inReferences || r.isReport && marker != "" || analysisLink.MatchString(s.values[0].text)) {
		r.list.skip(where, "links of a report that are not defanged")
		return
	}
	r.inReferences = false
	if len(s.values) == 0 && (marker == "" || !r.isReport) {
		if v, ok := readName(text); ok {
			if s = (scan{values: []value{v}}); v.kind == fileKind && r.firstFile == "" {
				r.firstFile = where
			}
		}
	}
	for range s.inNotes {
		r.list.omit(where, "values inside notes and sentences")
	}
	if len(s.values) > 0 {
		r.list.add(r.source, e, s.values)
		return
	}
	if r.tlp = label.Strictest(r.tlp, e.TLP); e.TLP != "" && label.IsStrict(text) {
		return
	}
	first := strings.Fields(text)[0]
	if first != text {
		r.sentences++
	}
	_, _, err := federation.ReadValue("", first)
	switch {
	case first == text && r.namesFiles && slices.Contains(fileDomains, path.Ext(text)):
		r.list.reject(where, text, `a file name or a domain: for a domain, write "domain:" before it`)
	case err != nil && strings.ContainsFunc(first, unicode.IsDigit): // nearly an address or a hash
		r.list.addCell(r.source, e, "", first)
	case r.isReport && first != text:
		r.list.omit(where, "lines of text")
	default:
		r.list.reject(where, text, "not "+federation.IndicatorForm)
	}
}

// scanLine finds the values in a line without its bullet.
func (r *textReader) scanLine(text string) scan {
	s := scanText(text)
	if s.isFirst {
		if first := s.values[0]; first.kind == domainKind && !first.isDefanged && r.isName(first, text) {
			s.values, s.inNotes = s.values[1:], s.inNotes+1
		}
		return s
	}
	parts := captioned.FindStringSubmatch(text)
	if parts == nil {
		return s
	}
	switch kindOf(parts[1] + parts[3]) {
	case contextKind, foreignKind:
		if s.inNotes += len(s.values); !slices.ContainsFunc(s.values, value.isHash) ||
			kindOf(parts[1]+parts[3]) == foreignKind {
			s.values = nil
		}
	case hashKind, ipKind, domainKind, urlKind, emailKind, anyKind:
		if rest := scanText(parts[2] + parts[4]); rest.isFirst {
			return rest
		}
	}
	return s
}

// isName reports whether a domain at the beginning of a line is the name of a file, or the subject of a sentence.
func (r *textReader) isName(domain value, text string) bool {
	if r.namesFiles && slices.Contains(fileDomains, path.Ext(domain.text)) {
		return true
	}
	words := strings.Fields(fieldSeparator.Split(text, 2)[0])
	if len(words) < 2 || !r.isReport && words[0] == strings.ToLower(words[0]) {
		return false
	}
	_, isValue := readWord(words[1])
	return !isValue && (r.isReport || words[0] != strings.ToUpper(words[0]) && len(words) > 3)
}
