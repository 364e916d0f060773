package scaffold

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/target/compose"
)

//go:embed init_compose.yaml.tmpl
var composeTemplate string

// CheckedWriteLines are the lines of workload.requests that add a write with a read-back to an application's load.
var CheckedWriteLines = []string{
	`- {name: order, method: POST, path: /orders, body: '{"id": {id}, "item": {key.number}}',`,
	`   verify: {path: "/orders/{id}"}}`,
}

// starterFromCompose returns a scenario for a Docker Compose file, and the commands that produce its missing images.
func (opt initOptions) starterFromCompose(file string) (source []byte, imageCommands []string, err error) {
	if opt.fromScenario != "" || (opt.target != "" && opt.target != compose.Kind.Name) {
		return nil, nil, errors.New("--compose cannot be combined with --from or --target")
	}
	dir := filepath.Dir(file)
	files, notes := composeFiles(opt.composeFiles)
	var spec compose.Spec
	for _, path := range files {
		spec.Files = append(spec.Files, relativePath(dir, path))
	}
	for _, entry := range opt.images {
		_, path := compose.SplitImageEntry(entry)
		spec.Images = append(spec.Images, strings.TrimSuffix(entry, path)+relativePath(dir, path))
	}
	if spec.Images == nil {
		spec.Images = []string{relativePath(dir, filepath.Join(filepath.Dir(files[0]), compose.DefaultArchive))}
	}
	draft, err := compose.NewDraft(spec, dir)
	if err != nil {
		return nil, nil, fmt.Errorf("--compose: %w", err)
	}
	for _, note := range slices.Concat(notes, draft.Notes, []string{describeDraft(draft)}) {
		fmt.Fprintln(console.Stderr, note)
	}
	if draft.Client == "" && draft.Front != nil {
		fmt.Fprintln(console.Stderr,
			"To check that no confirmed write is lost, add two lines like these to workload.requests:")
		fmt.Fprintln(console.Stderr, "    "+strings.Join(CheckedWriteLines, "\n    "))
	}
	funcs := template.FuncMap{"text": formatYAMLScalar, "list": formatYAMLList, "role": formatServiceRole}
	t, err := template.New("compose").Funcs(funcs).Parse(composeTemplate)
	if err != nil {
		return nil, nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, struct {
		compose.Draft
		Name         string
		Faults       []string
		CheckedWrite []string
	}{draft, scenarioName(file), starterFaults(draft), CheckedWriteLines})
	return b.Bytes(), draft.Supply, err
}

// composeFiles returns the files that "docker compose up" would read, unless the user has listed several.
func composeFiles(given []string) (files, notes []string) {
	if len(given) > 1 {
		return given, nil
	}
	defaultNames := []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}
	file := append(given, ".")[0]
	if st, err := os.Stat(file); err == nil && st.IsDir() {
		file = cmp.Or(firstExistingFile(file, defaultNames...), filepath.Join(file, defaultNames[0]))
	}
	override := firstExistingFile(filepath.Dir(file), "compose.override.yml", "compose.override.yaml",
		"docker-compose.override.yml", "docker-compose.override.yaml")
	if override == "" || !slices.Contains(defaultNames, filepath.Base(file)) {
		return []string{file}, nil
	}
	note := fmt.Sprintf("The scenario lists %s and %s, because docker compose reads both.", file, override)
	return []string{file, override}, []string{note}
}

func firstExistingFile(dir string, names ...string) string {
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// describeDraft describes which services a generated scenario injects faults into, and which load it uses.
func describeDraft(d compose.Draft) string {
	var victims []string
	for _, v := range d.Victims {
		victims = append(victims, v.On)
	}
	load := "only opens connections; replace workload.command with your load tool"
	switch {
	case d.Client != "":
		load = "is the built-in " + d.Client + " client"
	case d.Front != nil:
		load = fmt.Sprintf("is GET http://%s:%d%s", d.Front.Group, d.Front.Port, d.Front.Path)
	}
	return fmt.Sprintf("The faults are on %s. The load %s.", strings.Join(victims, ", "), load)
}

// starterFaults returns the YAML timeline entries of a generated scenario. They slow each stateful service in turn, and
// then kill or pause the first of those services.
func starterFaults(d compose.Draft) (faults []string) {
	add := func(format, on string) {
		faults = append(faults, fmt.Sprintf("{at: %ds, ", 5*len(faults))+fmt.Sprintf(format, formatYAMLScalar(on)))
	}
	for _, v := range d.Victims {
		if v.Syncs && (d.Client != "" || d.Front != nil) {
			add("for: 3s, disk.delay: {on: %s, op: fsync, add: 20ms}}", v.On)
		} else {
			add("for: 3s, net.delay: {from: %s, plane: both, add: 20ms}}", v.On)
		}
	}
	if first := d.Victims[0]; first.Volatile && d.Client != "" {
		add("process.pause: {on: %s, length: 1s}}   # without appendonly, process.kill loses writes", first.On)
	} else {
		add("process.kill: {on: %s, restart: 1s}}", first.On)
	}
	return faults
}

// formatServiceRole formats a service's role as a YAML value for target.services.
func formatServiceRole(r compose.ServiceRole) string {
	var fields []string
	switch {
	case r.Replica:
		fields = append(fields, "replica: true")
	case r.Job:
		fields = append(fields, "job: true")
	case r.LeftOut:
		fields = append(fields, "nodes: 0")
	}
	if r.Port != 0 {
		fields = append(fields, fmt.Sprint("port: ", r.Port))
	}
	if r.ReadyPath != "" {
		fields = append(fields, "ready: {http: "+formatYAMLScalar(fmt.Sprintf(":%d%s", r.Port, r.ReadyPath))+"}")
	}
	return "{" + strings.Join(fields, ", ") + "}"
}

// formatYAMLScalar returns a YAML scalar that the scenario parser reads as exactly this text.
func formatYAMLScalar(text string) string {
	if regexp.MustCompile(`^[A-Za-z./][\w./-]*$`).MatchString(text) && !strings.EqualFold(text, "null") {
		return text
	}
	return strconv.Quote(strings.ReplaceAll(text, "${", "$${"))
}

func formatYAMLList(texts []string) string {
	var items []string
	for _, text := range texts {
		items = append(items, formatYAMLScalar(text))
	}
	return "[" + strings.Join(items, ", ") + "]"
}

// relativePath converts a path from the command line into the path that a scenario in dir must use. An absolute path is
// returned unchanged.
func relativePath(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	from, _ := filepath.Abs(dir) // fails only without a working directory, and then the file cannot be read either
	to, _ := filepath.Abs(path)
	rel, err := filepath.Rel(from, to)
	if err != nil || strings.HasPrefix(rel, "../") {
		return cmp.Or(rel, to)
	}
	return "./" + rel
}
