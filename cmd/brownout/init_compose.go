package main

import (
	"bytes"
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"text/template"

	"brownout/internal/target/compose"
)

//go:embed init_compose.yaml.tmpl
var composeTemplate string

// protocolOf recognizes the images of servers that speak a built-in client protocol.
var protocolOf = map[string]string{
	"etcd": "etcd", "redis": "redis", "valkey": "redis", "keydb": "redis", "dragonfly": "redis", "kvrocks": "redis",
}

// composeStarter returns a scenario for a compose file, and the commands that produce its missing images.
func (opt initOptions) composeStarter(file string) (source []byte, supply []string, err error) {
	if opt.from != "" || opt.target != "" && opt.target != compose.Kind.Name {
		return nil, nil, errors.New("--compose cannot be combined with --from or --target")
	}
	dir := filepath.Dir(file)
	spec := compose.Spec{Files: []string{beside(dir, cmp.Or(opt.compose, "compose.yaml"))}}
	for _, path := range opt.images {
		spec.Images = append(spec.Images, beside(dir, path))
	}
	if spec.Images == nil {
		spec.Images = []string{beside(dir, filepath.Join(filepath.Dir(opt.compose), compose.DefaultArchive))}
	}
	draft, err := compose.NewDraft(spec, dir)
	if err != nil {
		return nil, nil, fmt.Errorf("--compose: %w", err)
	}
	data := struct {
		compose.Draft
		Name, File, Client, First, On string
		Archives                      []string
	}{Draft: draft, Name: scenarioName(file), File: spec.Files[0], Archives: spec.Images, First: draft.Replicas[0]}
	data.Client = map[int]string{2379: "etcd", 6379: "redis"}[draft.Port]
	for _, word := range nameWords.FindAllString(filepath.Base(draft.Images[0]), -1) {
		data.Client = cmp.Or(data.Client, protocolOf[word])
	}
	data.On = data.First
	if data.Client == "etcd" {
		data.On = "leader"
	}
	plain := regexp.MustCompile(`^[\w./-]+$`)
	t, err := template.New("compose").Funcs(template.FuncMap{"join": strings.Join, "path": func(p string) string {
		if plain.MatchString(p) {
			return p
		}
		return strconv.Quote(p)
	}}).Parse(composeTemplate)
	if err != nil {
		return nil, nil, err
	}
	var b bytes.Buffer
	err = t.Execute(&b, data)
	return b.Bytes(), draft.Supply, err
}

// beside returns a path of the command line as a scenario in dir must write it.
func beside(dir, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	from, _ := filepath.Abs(dir) // without a working directory, the file cannot be read either
	to, _ := filepath.Abs(path)
	rel, err := filepath.Rel(from, to)
	if err != nil || strings.HasPrefix(rel, "../") {
		return cmp.Or(rel, to)
	}
	return "./" + rel
}
