package repocheck_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/auroramesh/auroramesh/internal/testkit/plaintest"
)

// goFileOrCode matches the name of a Go file in the text of a page, or a block of Go code.
var goFileOrCode = regexp.MustCompile("(?s)`([\\w/]+\\.go)`|```go\n(.*?)```")

// insertAfter lists the files to which the guides add some lines, each with the text after which these lines belong.
var insertAfter = map[string]string{
	"shared/ask/ask.go":      "\nvar (\n",
	"functions/functions.go": "list = []Entry{\n",
}

// TestGoCodeInGuidesWorks writes each block of Go code in the documentation to the file that the text before it names.
// Then it compiles these files and runs their tests. It uses an overlay, so the repository stays unchanged.
func TestGoCodeInGuidesWorks(t *testing.T) {
	plaintest.Long(t)
	files := codeInGuides(t)
	if len(files) < 4 {
		t.Fatalf("found code for only %d files", len(files))
	}
	dir, overlay := t.TempDir(), struct{ Replace map[string]string }{map[string]string{}}
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for name, code := range files {
		overlay.Replace[name] = write(strings.ReplaceAll(name, "/", "-"), []byte(code))
	}
	text, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	flag := "-overlay=" + write("overlay.json", text)
	run := func(program string, args ...string) {
		if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
			t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
		}
	}
	for name := range files {
		pkg := "./" + filepath.Dir(name)
		if !strings.HasSuffix(name, "_test.go") {
			run("go", "build", flag, "-o", os.DevNull, pkg)
			continue
		}
		// go test would run the program in the directory of the package, which exists only in the overlay.
		program := filepath.Join(dir, "guide.test")
		run("go", "test", flag, "-vet=off", "-ldflags=-w", "-c", "-o", program, pkg)
		run(program)
	}
}

// codeInGuides returns the content of the files that the documentation adds or changes, by their paths.
func codeInGuides(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, page := range pages(t) {
		name := ""
		for _, m := range goFileOrCode.FindAllStringSubmatch(read(t, page), -1) {
			code, place := m[2], insertAfter[name]
			switch {
			case m[1] != "":
				name = m[1]
			case name == "" || files[name] != "":
				t.Errorf("%s: the text must name a file of its own for this code:\n%s", page, code)
			case place == "":
				files[name] = code
			case !strings.Contains(read(t, name), place):
				t.Errorf("%s does not contain %q: correct insertAfter", name, place)
			default:
				files[name] = strings.Replace(read(t, name), place, place+code, 1)
			}
		}
	}
	// An editor would add the imports of the new packages.
	for name := range insertAfter {
		for added := range files {
			pkg := filepath.Dir(added)
			isNew := insertAfter[added] == "" && !strings.HasSuffix(added, "_test.go")
			if isNew && strings.Contains(files[name], filepath.Base(pkg)+".") {
				files[name] = strings.Replace(files[name], "import (\n", "import (\n"+strconv.Quote(module+pkg)+"\n", 1)
			}
		}
	}
	return files
}
