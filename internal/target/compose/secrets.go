package compose

import (
	"cmp"
	"os"

	"brownout/internal/escape/secret"
)

// maxSecretFile is the size of the largest secret file whose content is masked, in bytes.
const maxSecretFile = 32 << 10

// registerVariables registers the secrets among the variables for interpolation. They can end up anywhere.
func registerVariables(env map[string]string) {
	var s secret.Set
	for name, value := range env {
		if value != os.Getenv(name) { // brownout's own are known
			s.Learn(secret.Field{Name: name, Text: value})
		}
	}
	s.Register()
}

// registerSecrets registers the project's secrets, and those that its config files declare.
func (p *project) registerSecrets() {
	var s secret.Set
	read := func(file string) string {
		text, _ := readFile(file, maxSecretFile) // the service that mounts it reports an error
		return string(text)
	}
	for name, f := range p.Secrets {
		text := cmp.Or(f.Content, p.Environment[f.Environment], read(f.File))
		s.Add(name, text)
		s.Learn(secret.Field{Text: text})
	}
	for _, f := range p.Configs {
		s.Learn(secret.Field{Text: read(f.File)})
	}
	for name := range p.Services {
		s.Public(name)
	}
	s.Register()
}
