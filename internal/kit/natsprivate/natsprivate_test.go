package natsprivate_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

const root = "../../.."

// serverCode has the code of nats-server for each constant of the package. The first excerpt contains the value of the
// constant. The others show that the server still uses it as the product expects.
var serverCode = map[string][]string{
	"Dialer": {
		"s.leafNodeOpts.dialer = opts.LeafNode.dialer",
		"dialer := s.leafNodeOpts.dialer",
		"connDelay time.Duration dialer netDialer",
		"type netDialer func(network, address string, timeout time.Duration) (net.Conn, error)",
	},
	"Resolver": {
		"s.leafNodeOpts.resolver = opts.LeafNode.resolver",
		"resolver := s.leafNodeOpts.resolver",
		"resolver netResolver connDelay time.Duration",
		"type netResolver interface { LookupHost(ctx context.Context, host string) ([]string, error) }",
	},
	"Options": {
		"func (s *Server) getOpts() *Options { s.optsMu.RLock() opts := s.opts s.optsMu.RUnlock() return opts }",
		"maxPingsOut := opts.MaxPingsOut",
	},
	"OptionsLock":      {"optsMu sync.RWMutex opts *Options"},
	"Leafnode":         {`LEAF: "Leafnode",`},
	"ConnectionClosed": {`c.Noticef("%s connection closed: %s", c.kindString(), reason)`},
	"LeafnodeError": {
		`c.Errorf("Leafnode Error %s", errStr)`,
		`errProto = "-ERR '%s'"`,
		"old.sendErrAndErr(DuplicateRemoteLeafnodeConnection.String())",
	},
	"AuthorizationViolation": {`c.sendErr("Authorization Violation") } c.closeConnection(reason)`},
	"AuthenticationError": {
		`ErrAuthentication = errors.New("authentication error")`,
		`c.Errorf("%v - %s", ErrAuthentication, c.getAuthUser())`,
	},
	"RouteFailed":   {`"Error trying to connect to route (attempt %v): %v"`},
	"StoreClosed":   {`ErrStoreClosed = errors.New("store is closed")`},
	"NoQuorum":      {`stream '%s > %s' has NO quorum`, `consumer '%s > %s > %s' has NO quorum`},
	"FallingBehind": {`"Falling behind in health check`, `"Health check OK, no longer falling behind"`},
	"TraceLeafnode": {`fmt.Sprintf("%s - lid%s:%d", conn, ws, c.cid)`},
	"TraceSent": {
		`c.traceOp("->> %s", op, arg)`,
		"c.Tracef(format, opa)",
		"client.traceOutOp(bytesToString(mh[:len(mh)-LEN_CR_LF]), nil)",
	},
	"DuplicateConnection": {
		`case DuplicateRemoteLeafnodeConnection: return "Duplicate Remote LeafNode Connection"`,
		"old.closeConnection(DuplicateRemoteLeafnodeConnection)",
	},
	"ProtocolViolation": {
		`case ProtocolViolation: return "Protocol Violation"`,
		"close reason that is more appropriate? c.closeConnection(ProtocolViolation)",
	},
	"WriteError": {
		`fmt.Errorf("stream write error: %v", streamWerr)`,
		`fmt.Errorf("consumer write error: %v", consumerWerr)`,
		`fmt.Errorf("node write error: %v", nrgWerr)`,
		`fmt.Sprintf("JetStream meta layer write error: %v", metaWerr)`,
	},
	"NoSuchClient":     {`errors.New("no such client or leafnode id")`},
	"Unavailable":      {`Description: "JetStream system temporarily unavailable"`},
	"DeniedSubject":    {`errTxt := fmt.Sprintf("Permissions Violation for Publish to %q", subject)`},
	"BatchCompleted":   {`"NATS/1.0 409 Batch Completed\r\n`},
	"LeadershipChange": {`"NATS/1.0 409 Leadership Change\r\n`},
	"ExceedsMaxBytes":  {`"NATS/1.0 409 Message Size Exceeds MaxBytes\r\n`},
}

func TestServerHasEachFieldAndText(t *testing.T) {
	source := serverSource(t)
	values := constants(t)
	for name, value := range values {
		excerpts := serverCode[name]
		if len(excerpts) == 0 || !strings.Contains(excerpts[0], value) {
			t.Errorf("%s: serverCode needs an excerpt of nats-server that contains %q", name, value)
		}
		for _, excerpt := range excerpts {
			if !strings.Contains(source, excerpt) {
				t.Errorf("%s: nats-server lacks this code, so check each use of the constant: %s", name, excerpt)
			}
		}
	}
	for name := range serverCode {
		if values[name] == "" {
			t.Errorf("serverCode has an entry for %s, which is no constant of the package", name)
		}
	}
}

func TestEachFieldAndTextIsDocumented(t *testing.T) {
	_, section, _ := strings.Cut(read(t, root+"/docs/design/dependencies.md"), "\n## Private parts of nats-server\n")
	for name, value := range constants(t) {
		if !strings.Contains(section, "`"+strings.TrimSpace(value)+"`") {
			t.Errorf("docs/design/dependencies.md lacks %q, the value of %s", value, name)
		}
	}
}

// constants returns the values of all constants of the package by their names.
func constants(t *testing.T) map[string]string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "natsprivate.go", nil, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	values := map[string]string{}
	for node := range ast.Preorder(file) {
		spec, isValue := node.(*ast.ValueSpec)
		if !isValue {
			continue
		}
		value, err := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
		if err != nil {
			t.Fatal(err)
		}
		values[spec.Names[0].Name] = value
	}
	return values
}

// serverSource returns the code of the nats-server that go.mod requires, without its tests. Each run of white space
// becomes one space.
func serverSource(t *testing.T) string {
	t.Helper()
	read(t, root+"/go.mod") // go test then uses no cached result after an update
	dir, err := exec.Command("go", "list", "-find", "-f", "{{.Dir}}", "github.com/nats-io/nats-server/v2/server").Output()
	if err != nil {
		t.Fatalf("finding nats-server: %v", err)
	}
	paths, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	var words []string
	for _, path := range paths {
		if !strings.HasSuffix(path, "_test.go") {
			words = append(words, strings.Fields(read(t, path))...)
		}
	}
	return strings.Join(words, " ")
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}
