package compose

import (
	"cmp"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// Repositories rarely contain their env files. [Spec.EnvFallback] specifies which file to read in place of a missing
// one.

// envFallback looks up a missing env file in [Spec.EnvFallback]. It returns the file to read instead, or "" to read no
// file. ok is false if the env file exists or is not listed there.
//
// While a starter scenario is being generated, envFallback adds the env file to that list if the file is required or
// the project has an example for it.
func (p *project) envFallback(path string, required bool) (other string, ok bool) {
	if !p.isMissing(path) {
		return "", false
	}
	for _, entry := range p.spec.EnvFallback {
		missing, other, _ := strings.Cut(entry, "=")
		if resolvePath(p.dir, missing) != path {
			continue
		}
		if other == "" {
			return "", true
		}
		if _, err := readFile(resolvePath(p.dir, other), maxFileBytes); err != nil {
			p.addFieldError("env_fallback", "paths are relative to the scenario's directory", "%v", err)
			return "", true
		}
		return resolvePath(p.dir, other), true
	}
	example := findEnvExample(path)
	if !p.isDraft || (example == "" && !required) {
		return "", false
	}
	entry := p.portablePath(path)
	if example == "" {
		p.addNote("%s is missing, so services start without its variables until you create it.", entry)
	} else {
		p.addNote("%s is missing, so %s is read until you create it.", entry, p.portablePath(example))
		entry += "=" + p.portablePath(example)
	}
	p.spec.EnvFallback = append(p.spec.EnvFallback, entry)
	return example, true
}

// findEnvExample returns the path of an env file's template, such as .env.example, or "" if there is none.
func findEnvExample(path string) string {
	dir, name := filepath.Split(path)
	for _, word := range []string{"example", "sample", "template", "dist", "default"} {
		bare := strings.TrimPrefix(name, ".")
		for _, form := range []string{
			name + "." + word, name + "-" + word, name + "_" + word, bare + "." + word, word + "." + bare,
		} {
			if _, err := readFile(dir+form, maxFileBytes); err == nil {
				return dir + form
			}
		}
	}
	return ""
}

// resolveEnvironment reads the services' env files.
func (p *project) resolveEnvironment() (err error) {
	registerEnvFormat()
	for _, name := range slices.Sorted(maps.Keys(p.Services)) {
		files := p.Services[name].EnvFiles
		for i, f := range files {
			files[i].Format = cmp.Or(f.Format, envFormat)
			other, ok := p.envFallback(f.Path, bool(f.Required))
			switch {
			case other != "":
				files[i].Path = other
			case ok:
				files[i].Required = false
				p.ignoreSetting(name, "env_file", "create it", "the missing env file "+p.portablePath(f.Path))
			case bool(f.Required) && p.isMissing(f.Path):
				p.addError(name, "env_file", "create it, or list it in target.env_fallback",
					"service %s: env file %s not found", name, p.portablePath(f.Path))
				return nil
			}
		}
	}
	p.Project, err = p.WithServicesEnvironmentResolved(false)
	return err
}
