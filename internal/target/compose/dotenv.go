package compose

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/compose-spec/compose-go/v2/dotenv"

	"brownout/internal/escape/textfile"
)

const notUTF8 = "the text is not UTF-8"

// envFormat is the name under which compose-go calls [parseEnvFile] for a service's env_file.
const envFormat = "brownout"

var registerEnvFormat = sync.OnceFunc(func() { dotenv.RegisterFormat(envFormat, parseEnvFile) })

// withDotEnv is [cli.WithDotEnv] with [parseEnvFile] as its parser.
func withDotEnv(o *cli.ProjectOptions) error {
	for _, name := range o.EnvFiles {
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}

		vars := map[string]string{}
		if err := parseEnvFile(bytes.NewReader(data), name, vars, o.Environment.Resolve); err != nil {
			return err
		}
		o.Environment.Merge(vars)
	}
	return nil
}

// parseEnvFile adds the variables of an env file to vars. It rejects a value that is not UTF-8, which a plan could not
// store.
func parseEnvFile(r io.Reader, name string, vars map[string]string, lookup func(string) (string, bool)) error {
	text, err := io.ReadAll(textfile.NewReader(r))
	if err != nil {
		return fmt.Errorf("read %s: %w", name, err)
	}

	err = dotenv.ParseWithFormat(bytes.NewReader(text), name, vars, lookup, dotenv.DotEnv)
	isInvalid := func(s string) bool { return !utf8.ValidString(s) || strings.Contains(s, "\x00") }
	if err == nil && !slices.ContainsFunc(slices.Collect(maps.Values(vars)), isInvalid) {
		return nil
	}

	for i, line := range strings.Split(string(text), "\n") {
		if isInvalid(line) && !strings.HasPrefix(strings.TrimSpace(line), "#") {
			return fmt.Errorf("%s:%d: %s: %s", name, i+1, notUTF8, textfile.Remedy)
		}
	}
	return err
}
