package compose

import (
	"cmp"
	"os"

	"brownout/internal/escape/secret"
)

// maxSecretFileBytes is the size of the largest secret file whose content is masked.
const maxSecretFileBytes = 32 << 10

// registerVariables registers the secrets among the interpolation variables for masking, because their values can
// appear anywhere in the project.
func registerVariables(env map[string]string) {
	var s secret.Set
	for name, value := range env {
		if value != os.Getenv(name) { // Secrets in brownout's own environment are already registered.
			s.AddFromField(secret.Field{Name: name, Text: value})
		}
	}
	s.Register()
}

// registerSecrets registers for masking the project's secrets, and any secrets found in its config files.
func (p *project) registerSecrets() {
	var s secret.Set
	read := func(file string) string {
		text, _ := readFile(file, maxSecretFileBytes) // A read error is reported for the service that mounts the file.
		return string(text)
	}
	for name, f := range p.Secrets {
		text := cmp.Or(f.Content, p.Environment[f.Environment], read(f.File))
		s.Add(name, text)
		s.AddFromField(secret.Field{Text: text})
	}
	for _, f := range p.Configs {
		s.AddFromField(secret.Field{Text: read(f.File)})
	}
	for name := range p.Services {
		s.Public(name)
	}
	s.Register()
}
