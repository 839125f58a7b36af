package sensor

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// programs are the files and processes of a record that have hashes.
type programs []program

// program names the fields of a file or a process.
type program struct {
	in     group // the objects that have the other fields; if empty, the record itself
	hashes group
	path   group // the folder and the name, or the whole path
}

// UnmarshalYAML reads an object with the keys in, hashes and path.
func (p *program) UnmarshalYAML(node *yaml.Node) error {
	if node.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: a program must be an object with the keys hashes and path", node.Line)
	}
	if err := checkKeys(node, "in", "hashes", "path"); err != nil {
		return err
	}
	fields := map[string]*group{"in": &p.in, "hashes": &p.hashes, "path": &p.path}
	for i := 0; i < len(node.Content); i += 2 {
		g, err := readGroup(node.Content[i+1])
		if err != nil {
			return err
		}
		*fields[node.Content[i].Value] = g
	}
	return nil
}

// paths returns all fields of the programs, from the top of the record.
func (all programs) paths() (paths []path) {
	for _, p := range all {
		fields := slices.Concat(p.hashes, p.path)
		if len(p.in) == 0 {
			paths = append(paths, fields...)
		}
		for _, object := range p.in {
			for _, field := range fields {
				joined := path{text: object.text + "." + field.text}
				for _, outer := range object.alternatives {
					for _, inner := range field.alternatives {
						joined.alternatives = append(joined.alternatives, slices.Concat(outer, inner))
					}
				}
				paths = append(paths, joined)
			}
		}
	}
	return paths
}

// String returns the fields with hashes as the manual lists them.
func (all programs) String() string {
	names := func(g group) string {
		var texts []string
		for _, p := range g {
			texts = append(texts, p.String())
		}
		return strings.Join(texts, ", ")
	}
	var texts []string
	for _, p := range all {
		texts = append(texts, strings.TrimPrefix(names(p.in)+": "+names(p.hashes), ": "))
	}
	return strings.Join(texts, "; ")
}

// addTo adds the hashes of the programs in a record.
func (all programs) addTo(record node, d *draft) {
	for _, p := range all {
		var objects []node
		if len(p.in) == 0 {
			objects = append(objects, record)
		}
		for _, in := range p.in {
			for _, sections := range in.alternatives {
				objects = append(objects, find(record, sections)...)
			}
		}
		for _, object := range objects {
			if hashes := p.hashes.values(object); len(hashes) > 0 &&
				!d.systemProgram(strings.Join(p.path.values(object), "/"), hashes...) {
				for _, h := range hashes {
					d.anyIOC(h)
				}
			}
		}
	}
}

// maxDetails is the number of details from which the description gets no further programs.
const maxDetails = 100

// systemProgram reports whether a file is a system program, and if so adds its hashes to the description. They are no
// IOCs: all hosts have them, so they would join unrelated incidents.
func (d *draft) systemProgram(file string, hashes ...string) bool {
	if len(hashes) == 0 || !isSystemProgram(file) || !d.corrects() {
		return false
	}
	for _, h := range hashes {
		if detail := "program hash " + h; len(d.details) < maxDetails && !slices.Contains(d.details, detail) {
			d.details = append(d.details, detail)
		}
	}
	return true
}

// systemFolder matches the folders to which only administrators can write, in lower case and with slashes.
var systemFolder = regexp.MustCompile(`^(/\?\??/)?([a-z]:|/device/harddiskvolume[0-9]+)/` +
	`(windows/((system32|syswow64)/(wbem/|windowspowershell/v1\.0/|openssh/)?|microsoft\.net/framework(64)?/[^/]+/)?|` +
	`program files( \(x86\))?/.+/)$|^(/usr)?/s?bin/$`)

// systemPrograms are interpreters, tools and applications that attackers use, but do not bring with them.
var systemPrograms = strings.Fields(`
	acrobat acrord32 at bitsadmin certutil chrome cmd cmstp conhost control cscript csc csrss curl dllhost esentutl excel
	explorer findstr firefox forfiles hh iexplore installutil ipconfig java javaw lsass mmc msbuild msdt msedge mshta
	msiexec net net1 netsh nltest notepad ntdsutil onenote outlook ping powerpnt powershell powershell_ise pwsh reg regasm
	regedit regsvcs regsvr32 rundll32 sc schtasks services spoolsv sqlservr svchost systeminfo taskhostw taskkill tasklist
	taskmgr userinit vssadmin w3wp wbadmin werfault wevtutil whoami wininit winlogon winword wmic wmiprvse wscript
	wsmprovhost bcdedit
	awk base64 bash busybox cat chmod cp crontab dash find git id ksh nc ncat node openssl osascript perl php python
	python2 python3 rm ruby scp sh socat ssh sshd su sudo systemctl systemd tar wget zsh`)

// isSystemProgram reports whether a file has the name of a system program, and is in a system folder or has no known
// folder. Malware often has such a name in another folder.
func isSystemProgram(file string) bool {
	isSeparator := func(c rune) bool { return c == '/' || c == '\\' }
	parts := strings.FieldsFunc(strings.ToLower(prefix(file, maxHeader)), isSeparator)
	if n := len(parts); n > 1 && parts[n-1] == parts[n-2] { // the field for the folder has the whole path
		parts = parts[:n-1]
	}
	if len(parts) == 0 || !slices.Contains(systemPrograms, strings.TrimSuffix(parts[len(parts)-1], ".exe")) {
		return false
	}
	folder := strings.Join(parts[:len(parts)-1], "/") + "/"
	if isSeparator(rune(file[0])) {
		folder = "/" + folder
	}
	return len(parts) == 1 || systemFolder.MatchString(folder)
}
