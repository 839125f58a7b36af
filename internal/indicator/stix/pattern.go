package stix

import (
	"regexp"
	"slices"
	"strings"

	"github.com/auroramesh/auroramesh/shared/federation"
)

// ParsePattern returns the values for which a pattern looks. The type of a value is empty if alerts do not contain such
// values, or if it stands for an alternative that is more than a value. ok is false if the pattern is damaged, or if no
// single value suffices for a match.
//
// Of comparisons that AND joins, it returns the hashes, because they identify a file. Without hashes, it returns the
// addresses, domains and URLs if the other comparisons only describe them, for example by a type or a port.
func ParsePattern(pattern string) (terms []federation.SearchTerm, ok bool) {
	p := parser{tokens: tokenPattern.FindAllString(pattern, -1)}
	all := p.alternatives(false, 0)
	if p.isDamaged || len(p.tokens) > 0 {
		return nil, false
	}
	for _, c := range all {
		terms, ok = append(terms, c.SearchTerm), ok || !c.isCondition
	}
	return terms, ok
}

// PatternValues returns each value that a pattern requires a property to have. Unlike [ParsePattern], it also returns
// values that match only together with others, so they describe a threat but are not fit for blocking.
func PatternValues(pattern string) (terms []federation.SearchTerm) {
	p := parser{tokens: tokenPattern.FindAllString(pattern, -1)}
	for len(p.tokens) > 0 {
		if object, _, isPath := strings.Cut(p.tokens[0], ":"); !isPath || strings.Contains(object, "'") {
			p.next()
			continue
		}
		for _, c := range p.comparison() {
			if !c.isCondition {
				terms = append(terms, c.SearchTerm)
			}
		}
	}
	return terms
}

// comparison is a part of a pattern.
type comparison struct {
	federation.SearchTerm
	path        string   // see [plainPath]
	isCondition bool     // it is more than the test for a value; Value is its text
	excluded    []string // the values in quotes, if the condition is that the property has none of them
}

// isImpliedBy reports whether c only excludes values that a property cannot have if the other comparison holds.
func (c comparison) isImpliedBy(other comparison) bool {
	return len(c.excluded) > 0 && other.path == c.path && other.Type != "" && !federation.IsNetwork(other.Value) &&
		!slices.ContainsFunc(c.excluded, func(quoted string) bool {
			value := escaped.ReplaceAllString(strings.TrimSuffix(strings.TrimPrefix(quoted, "'"), "'"), "$1")
			return strings.EqualFold(value, other.Value) || federation.IsNetwork(value)
		})
}

var (
	// tokenPattern matches a string, an object path, an operator, a word or any other character.
	tokenPattern = regexp.MustCompile(
		`(?s)[tbh]?'(?:[^'\\]|\\.)*'|[\w-]+:(?:[\w.-]|'[^']*'|\[[*\d]+\])+|[<>!=]+|[\w.+-]+|\S`)
	escaped = regexp.MustCompile(`\\(['\\])`)
	// detailPath matches the properties that describe an address, a domain, a URL or the sender of a message.
	detailPath = regexp.MustCompile(`[:.](type|(src|dst)_port|protocols.*|display_name|x_.*|subject|is_multipart)$`)
	hashPath   = regexp.MustCompile(`^(?:file:|artifact:|x509certificate:|process:(?:image|binary)_ref\.)(hashes\.\w+)$`)
	pathNoise  = strings.NewReplacer("'", "", "-", "", "[*]", "", "[0]", "")
)

// plainPath returns an object path without differences of spelling, as between hashes.'SHA-256' and hashes.sha256.
func plainPath(path string) string {
	return hashPath.ReplaceAllString(pathNoise.Replace(strings.ToLower(path)), "file:$1")
}

// pathTypes maps the results of [plainPath] to the types of indicators.
var pathTypes = func() map[string]federation.IOCType {
	types := map[string]federation.IOCType{"domainname:resolves_to_refs.value": federation.IP}
	for kind, known := range paths {
		for _, path := range known {
			types[plainPath(path)] = kind
		}
	}
	return types
}()

// maxDepth limits the nesting of brackets.
const maxDepth = 50

// parser reads a pattern by recursive descent.
type parser struct {
	tokens    []string // those that remain
	isDamaged bool
}

// accept consumes the next token if it is one of the given ones.
func (p *parser) accept(tokens ...string) bool {
	ok := len(p.tokens) > 0 && slices.Contains(tokens, strings.ToUpper(p.tokens[0]))
	if ok {
		p.tokens = p.tokens[1:]
	}
	return ok
}

func (p *parser) expect(token string) { p.isDamaged = !p.accept(token) || p.isDamaged }

func (p *parser) next() (token string) {
	if len(p.tokens) == 0 {
		p.isDamaged = true
		return ""
	}
	token, p.tokens = p.tokens[0], p.tokens[1:]
	return token
}

// alternatives reads expressions that OR joins. The parameter inObservation is set between square brackets.
func (p *parser) alternatives(inObservation bool, depth int) (all []comparison) {
	for more := true; more && !p.isDamaged; more = p.accept("OR") {
		start := p.tokens
		parts, operands := p.operand(inObservation, depth), 1
		for ; !p.isDamaged && p.accept("AND", "FOLLOWEDBY"); operands++ {
			parts = append(parts, p.operand(inObservation, depth)...)
		}
		if operands > 1 {
			if parts = identifying(parts); !inObservation || len(parts) == 0 {
				parts = []comparison{p.conditionFrom(start)}
			}
		}
		all = append(all, parts...)
	}
	return all
}

// conditionFrom returns the tokens from start to the current position as a condition.
func (p *parser) conditionFrom(start []string) comparison {
	text := strings.Join(start[:len(start)-len(p.tokens)], " ")
	return comparison{SearchTerm: federation.SearchTerm{Value: text}, isCondition: true}
}

// operand reads an expression in brackets, or one comparison.
func (p *parser) operand(inObservation bool, depth int) (all []comparison) {
	switch {
	case depth > maxDepth:
		p.isDamaged = true
	case p.accept("("):
		all = p.alternatives(inObservation, depth+1)
		p.expect(")")
	case inObservation:
		all = p.comparison()
	default:
		p.expect("[")
		all = p.alternatives(true, depth+1)
		p.expect("]")
	}
	return all
}

// comparison reads a path, an operator and its values. It returns one result per value.
func (p *parser) comparison() (all []comparison) {
	start := p.tokens
	path := plainPath(p.next())
	isNegated, operator := p.accept("NOT"), strings.ToUpper(p.next())
	var values []string
	if p.accept("(") {
		for more := true; more; more = p.accept(",") {
			values = append(values, p.next())
		}
		p.expect(")")
	} else {
		values = []string{p.next()}
	}
	kind := pathTypes[path]
	isEqual := operator == "=" || operator == "==" || operator == "IN" || operator == "ISSUBSET" && kind == federation.IP
	for _, v := range values {
		if isNegated || !isEqual || len(v) < 2 || v[0] != '\'' {
			c := p.conditionFrom(start)
			c.path = path
			if isNegated && isEqual || !isNegated && (operator == "!=" || operator == "<>") {
				c.excluded = values
			}
			return []comparison{c}
		}
		t := federation.SearchTerm{Type: kind, Value: escaped.ReplaceAllString(v[1:len(v)-1], "$1")}
		if kind == federation.IP && strings.Contains(path, "_ref") { // a reference can also lead to a domain
			if _, isDomain := federation.ReadIOC(string(federation.Domain), t.Value); isDomain {
				t.Type = federation.Domain
			}
		}
		all = append(all, comparison{SearchTerm: t, path: path})
	}
	return all
}

// identifying returns those of the comparisons of one object that identify it without the others.
func identifying(all []comparison) []comparison {
	var hashes, addresses []comparison
	var hasSource, hasDestination, isNarrower bool
	for _, c := range all {
		switch c.Type {
		case federation.MD5, federation.SHA1, federation.SHA256:
			hashes = append(hashes, c)
		case federation.IP, federation.Domain, federation.URL, federation.Email:
			addresses = append(addresses, c)
			hasSource = hasSource || strings.Contains(c.path, ":src_ref")
			hasDestination = hasDestination || strings.Contains(c.path, ":dst_ref")
		default:
			isNarrower = isNarrower || !detailPath.MatchString(c.path) && !slices.ContainsFunc(all, c.isImpliedBy)
		}
	}
	if len(hashes) > 0 || isNarrower || hasSource && hasDestination {
		return hashes
	}
	return addresses
}
