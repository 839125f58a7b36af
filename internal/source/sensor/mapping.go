package sensor

import (
	"fmt"
	"io"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/auroramesh/auroramesh/internal/kit/yamldoc"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// Mapping is a table from the fields of a format to the fields of an alert. It is written in YAML;
// docs/reference/mappings.md lists its keys. Each key names a field of the alert, and its value names fields of
// the record:
//
//	a.b           the field b in the object a, or in each object of the list a
//	a|b           the field a, or b if the record has no a
//	a.*           all fields of the object a
//	a.*b          the fields of the object a whose names end with b
//	a[c=d].b      the field b of those objects a whose field c is d
//
// A name can lead into a text that contains JSON.
//
// A field can be a single name, a list of names, or an object with more settings: see [rule].
type Mapping struct {
	// Format is the name of the format, and the source of its alerts if Source is not set.
	Format string `yaml:"format"`
	// Product is the heading in the manual.
	Product string `yaml:"product"`
	// Note is a sentence for the manual.
	Note string `yaml:"note"`
	// Line says how a line of text is divided into fields. It is nil for formats whose records have named fields.
	Line *lineRule `yaml:"line"`
	// When is the list of conditions for a record to have this format: "field" or "field=value". All must hold.
	When []string `yaml:"when"`
	// Encodings are further forms of the same records.
	Encodings []encoding `yaml:"encodings"`
	// Fields are derived from those of the record. All keys below can read them.
	Fields fieldRules `yaml:"fields"`
	// Only is the list of conditions for a record of this format to be an alert. Other records are skipped.
	Only []string `yaml:"only"`
	// Routine describes further records that are skipped.
	Routine routine `yaml:"routine"`
	// Records is the path of the list that contains the records, if they are inside one object.
	Records string `yaml:"records"`
	// Incidents is set if ExternalID names incidents that have their own status at the product; see
	// [federation.NewAlert.Incident].
	Incidents bool `yaml:"incidents"`

	Title           rule     `yaml:"title"`
	Severity        rule     `yaml:"severity"`
	Source          rule     `yaml:"source"`
	Description     rule     `yaml:"description"`
	Details         details  `yaml:"details"` // added to the description with their names
	ObservedAt      rule     `yaml:"observed_at"`
	ExternalID      rule     `yaml:"external_id"` // all fields together; if one is missing, the record has no ID
	ChangedAt       rule     `yaml:"changed_at"`  // orders the records with the same ID
	Series          rule     `yaml:"series"`      // see [federation.NewAlert.Series]
	EndedAt         rule     `yaml:"ended_at"`
	Closed          rule     `yaml:"closed"`
	TLP             rule     `yaml:"tlp"`
	AssetType       rule     `yaml:"asset_type"`
	AffectedAssets  rule     `yaml:"affected_assets"`
	Accounts        rule     `yaml:"accounts"`        // assets, except those of the operating system
	Workloads       rule     `yaml:"workloads"`       // assets whose names have several parts, such as namespace and pod
	OwnHosts        rule     `yaml:"own_hosts"`       // like Hosts, but a name is an asset unless its address is foreign
	Programs        programs `yaml:"programs"`        // hashes, which are IOCs unless the program is part of the system
	Hosts           rule     `yaml:"hosts"`           // addresses, names and URLs, which become assets or IOCs
	Sensor          rule     `yaml:"sensor"`          // the reporting device, an asset only if there is no other
	IOCs            rule     `yaml:"iocs"`            // the type follows from the value
	MISPAttributes  rule     `yaml:"misp_attributes"` // objects in the form of MISP, which give IOCs
	MitreTechniques rule     `yaml:"mitre_techniques"`
	// Connection finds the hosts behind the addresses in Hosts and OwnHosts.
	Connection connectionRule `yaml:"connection"`
	// CommandServer lists conditions, of which one shows that the client of Connection has contacted a command server.
	CommandServer []string `yaml:"command_server"`
	// Carries names the fields that can have the record of another product.
	Carries rule `yaml:"carries"`
	// InnerTitle is the name of a finding that the title lacks, such as that of a virus.
	InnerTitle rule `yaml:"inner_title"`

	encoded                     []format // of Encodings
	when, only, routine, unless []condition
	commandServer               []condition
	rows                        []mapping[node]
	extractsFirst               bool // a condition needs a field of Line.Extract
	readsGroup                  bool // it reads a notification of Alertmanager as a whole
}

// routine describes the records about normal operation: they meet a condition of If, and none of Unless.
type routine struct {
	If     []string `yaml:"if"`
	Unless []string `yaml:"unless"`
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (r *routine) UnmarshalYAML(node *yaml.Node) error {
	if err := checkKeys(node, "if", "unless"); err != nil {
		return err
	}
	type plain routine
	return node.Decode((*plain)(r))
}

// rule says how a field of the alert is filled.
type rule struct {
	From []group
	// Text is a fixed value instead of one from the record.
	Text string
	// Values translates values: to a title, a severity, a TLP label, or "true" for closed. Letter case does not matter.
	Values map[string]string
	// Levels maps each severity to the lowest number in the record that results in this severity.
	Levels map[federation.Severity]float64
	// Layout is the notation of a time, as 2 January 2006, 15:04:05 would be written; see [time.Layout].
	Layout string
	// Zone is the time zone of times without one. If it is nil, [Options.Zone] applies.
	Zone *time.Location
	// ZoneFrom are the fields in which a record names its zone, which replaces Zone.
	ZoneFrom group
	// With are further parts of an ID or a time, which may be missing.
	With group
	// Otherwise is the rule for the severity or time if the fields of this one have no known value. It can be nil.
	Otherwise *rule
	// Variables are the objects whose fields replace $name$ in a title or description. "." is the record itself.
	Variables []string
	Note      string // for the manual
}

// details are named fields. In YAML they are a list of fields, or an object with their names.
type details []detail

type detail struct {
	name string
	path path
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (d *details) UnmarshalYAML(node *yaml.Node) error {
	*d = nil
	step := 1
	if node.Kind == yaml.MappingNode {
		step = 2
	} else if node.Kind != yaml.SequenceNode {
		node = &yaml.Node{Kind: yaml.SequenceNode, Content: []*yaml.Node{node}}
	}
	for i := 0; i < len(node.Content); i += step {
		g, err := readGroup(node.Content[i+step-1])
		if err != nil {
			return err
		}
		one := detail{g[0].name(), g[0]}
		if step == 2 {
			one.name = node.Content[i].Value
		}
		*d = append(*d, one)
	}
	return nil
}

// String returns the fields as the manual lists them.
func (d details) String() string {
	var names []string
	for _, one := range d {
		names = append(names, one.path.String())
	}
	return strings.Join(names, ", ")
}

// group has fields that belong to one host, such as its address and its name.
type group []path

// lineNumber matches the position in an error of the YAML parser.
var lineNumber = regexp.MustCompile(`line [0-9]`)

// ReadMapping reads a mapping in YAML. The error names the line or the field.
func ReadMapping(r io.Reader) (*Mapping, error) {
	invalid := func(err error) error {
		text := strings.TrimPrefix(err.Error(), "yaml: ")
		if all := lineNumber.FindAllStringIndex(text, -1); all != nil {
			text = text[all[len(all)-1][0]:]
		}
		return fault.New(fault.Invalid, "invalid mapping: %s", text)
	}
	top, err := yamldoc.Parse(r, "the mapping")
	if err != nil {
		return nil, err
	}
	if top.Kind != yaml.MappingNode {
		return nil, fault.New(fault.Invalid, "invalid mapping: line %d: keys such as format and title are missing", top.Line)
	}
	if err := checkKeys(top, mappingKeys...); err != nil {
		return nil, invalid(err)
	}
	m := &Mapping{}
	if err := top.Decode(m); err != nil {
		return nil, invalid(err)
	}
	return m, m.compile()
}

// ReadMappingFile reads the mapping in a file.
func ReadMappingFile(name string) (*Mapping, error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return ReadMapping(file)
}

// mappingKeys are the keys of a mapping.
var mappingKeys = func() (keys []string) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Mapping]()) {
		if key := field.Tag.Get("yaml"); key != "" {
			keys = append(keys, key)
		}
	}
	return keys
}()

var formatPattern = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,63}$`)

// groupField matches the fields of a notification of Alertmanager that are not in its alerts.
var groupField = regexp.MustCompile(`(?i)^(alerts|receiver|common(Labels|Annotations)|group(Labels|Key))\b`)

// compile checks the mapping, and creates the conditions and rows with which records are converted.
func (m *Mapping) compile() error {
	var wrong fault.Fields
	if !formatPattern.MatchString(m.Format) {
		wrong.Add("format", m.Format, "a name of lower-case letters, digits, _ and -, such as my-firewall")
	}
	if !m.Title.isSet() && len(m.When) == 0 {
		wrong.Add("title", "", "a field of the record, such as rule.name")
	}
	conditions := func(key string, texts []string) (all []condition) {
		for _, text := range texts {
			c, err := parseCondition(text)
			if err != nil {
				wrong.Add(key, text, "field or field=value: "+err.Error())
			}
			all = append(all, c)
		}
		return all
	}
	m.when, m.only = conditions("when", m.When), conditions("only", m.Only)
	m.routine, m.unless = conditions("routine.if", m.Routine.If), conditions("routine.unless", m.Routine.Unless)
	m.commandServer = conditions("command_server", m.CommandServer)
	m.extractsFirst = m.Line != nil &&
		(len(m.Fields) > 0 || slices.ContainsFunc(slices.Concat(m.when, m.only, m.routine, m.unless), m.Line.extracts))
	m.encoded = nil
	for i := range m.Encodings {
		e := &m.Encodings[i]
		if e.when = conditions("encodings.when", e.When); len(e.when) == 0 {
			wrong.Add("encodings.when", "", "at least one condition, such as deviceVendor=Example")
		}
		m.encoded = append(m.encoded, m.encodedFormat(e))
	}
	if words := append(m.Severity.paths(), m.TLP.paths()...); len(words) > 0 {
		for _, p := range words { // a frequent mistake
			if federation.ParseSeverity(p.text).Valid() || federation.ParseTLP(p.text).Valid() {
				wrong.Add("severity or tlp", p.text, "{text: "+p.text+"} for a fixed value, or the name of a field")
			}
		}
	}
	if s := m.Severity.Text; s != "" && !federation.ParseSeverity(s).Valid() {
		wrong.Add("severity.text", s, federation.SeverityForm)
	}
	if s := m.TLP.Text; s != "" && !federation.ParseTLP(s).Valid() {
		wrong.Add("tlp.text", s, "clear, green, amber, amber+strict or red")
	}
	for r := &m.Severity; r != nil; r = r.Otherwise {
		for value, severity := range r.Values {
			if !federation.ParseSeverity(severity).Valid() {
				wrong.Add("severity.values."+value, severity, "critical, high, medium, low or info")
			}
		}
		for severity := range r.Levels {
			if !severity.Valid() {
				wrong.Add("severity.levels", string(severity), "critical, high, medium, low or info as the key")
			}
		}
	}
	for value, label := range m.TLP.Values {
		if !federation.ParseTLP(label).Valid() {
			wrong.Add("tlp.values."+value, label, "clear, green, amber or red")
		}
	}
	if m.Title.isSet() {
		m.rows = m.mappings()
	}
	for _, p := range m.paths() {
		m.readsGroup = m.readsGroup || m.Records == "" && slices.ContainsFunc(p.fields(), groupField.MatchString)
	}
	return yamldoc.Invalid(wrong, "the mapping is not valid")
}

// UnmarshalYAML reads a name, a list of names, or an object with the fields of a rule as its keys. An element of a list
// can be a list of fields that belong to one host.
func (r *rule) UnmarshalYAML(node *yaml.Node) error {
	*r = rule{}
	var full struct {
		From      yaml.Node                       `yaml:"from"`
		Values    yaml.Node                       `yaml:"values"`
		Levels    map[federation.Severity]float64 `yaml:"levels"`
		Text      string                          `yaml:"text"`
		Layout    string                          `yaml:"layout"`
		Zone      string                          `yaml:"zone"`
		ZoneFrom  yaml.Node                       `yaml:"zone_from"`
		Note      string                          `yaml:"note"`
		With      yaml.Node                       `yaml:"with"`
		Otherwise *rule                           `yaml:"otherwise"`
		Variables []string                        `yaml:"variables"`
	}
	if node.Kind == yaml.MappingNode {
		err := checkKeys(node, "from", "text", "values", "levels", "layout", "zone", "note", "with", "otherwise",
			"variables", "zone_from")
		if err != nil {
			return err
		}
		if err := node.Decode(&full); err != nil {
			return err
		}
		r.Text, r.Levels, r.Layout, r.Note = full.Text, full.Levels, full.Layout, full.Note
		r.Otherwise, r.Variables = full.Otherwise, full.Variables
		if full.Zone != "" {
			if r.Zone, err = time.LoadLocation(full.Zone); err != nil {
				return fmt.Errorf("line %d: unknown zone %q: use a name such as Europe/Berlin", node.Line, full.Zone)
			}
		}
		if full.ZoneFrom.Kind != 0 {
			if r.ZoneFrom, err = readGroup(&full.ZoneFrom); err != nil {
				return err
			}
		}
		if full.With.Kind != 0 {
			if r.With, err = readGroup(&full.With); err != nil {
				return err
			}
		}
		if err := r.readValues(&full.Values); err != nil {
			return err
		}
		if r.Text != "" {
			return nil
		}
		node = &full.From
	}
	nodes := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode {
		nodes = node.Content
	}
	for _, n := range nodes {
		g, err := readGroup(n)
		if err != nil {
			return err
		}
		r.From = append(r.From, g)
	}
	return nil
}

func checkKeys(node *yaml.Node, allowed ...string) error {
	if node.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: use an object with the keys %s", node.Line, strings.Join(allowed, ", "))
	}
	for i := 0; i < len(node.Content); i += 2 {
		if key := node.Content[i]; !slices.Contains(allowed, key.Value) {
			return fmt.Errorf("line %d: unknown key %q: use %s", key.Line, key.Value, strings.Join(allowed, ", "))
		}
	}
	return nil
}

// readValues reads the translations of values from an object, or from a list of values that all mean "true".
func (r *rule) readValues(node *yaml.Node) error {
	r.Values = map[string]string{}
	switch node.Kind {
	case yaml.SequenceNode:
		for _, n := range node.Content {
			r.Values[strings.ToLower(n.Value)] = "true"
		}
	case yaml.MappingNode:
		for i := 0; i < len(node.Content); i += 2 {
			r.Values[strings.ToLower(node.Content[i].Value)] = node.Content[i+1].Value
		}
	case 0:
	default:
		return fmt.Errorf("line %d: values must be a list or an object", node.Line)
	}
	return nil
}

func readGroup(node *yaml.Node) (group, error) {
	nodes := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode {
		nodes = node.Content
	}
	var g group
	for _, n := range nodes {
		if n.Kind != yaml.ScalarNode || n.Value == "" {
			return nil, fmt.Errorf("line %d: the name of a field is missing", n.Line)
		}
		p, err := parsePath(n.Value)
		if err != nil {
			return nil, fmt.Errorf("line %d: invalid field %q: %w", n.Line, n.Value, err)
		}
		g = append(g, p)
	}
	return g, nil
}

// paths returns all fields of the rule.
func (r rule) paths() (all []path) {
	for _, g := range r.From {
		all = append(all, g...)
	}
	return all
}

func (r rule) isSet() bool { return len(r.From) > 0 || r.Text != "" }

// String returns the fields as the manual lists them.
func (r rule) String() string {
	if len(r.From) == 0 {
		return "–"
	}
	var groups []string
	for _, g := range r.From {
		var names []string
		for _, p := range g {
			names = append(names, p.String())
		}
		groups = append(groups, strings.Join(names, " with "))
	}
	for _, p := range slices.Concat(r.With, r.ZoneFrom) {
		groups = append(groups, p.String())
	}
	if r.Otherwise != nil {
		groups = append(groups, "otherwise "+r.Otherwise.String())
	}
	return strings.Join(groups, ", ")
}

// values returns the values of all fields of the rule, or its fixed text.
func (r rule) values(record node) (all []string) {
	if r.Text != "" {
		return []string{r.Text}
	}
	for _, p := range r.paths() {
		all = append(all, p.values(record)...)
	}
	return all
}

// value returns the first result of [rule.values], or an empty string if there is none.
func (r rule) value(record node) string {
	if all := r.values(record); len(all) > 0 {
		return all[0]
	}
	return ""
}
