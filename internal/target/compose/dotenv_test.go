package compose

import (
	"fmt"
	"strings"
	"testing"
)

const projectWithEnvFiles = `services: {db: {image: "db:1", env_file: db.env, environment: {A: "${A}"}}}`

func TestEnvFilesAreDecodedLikeOtherFiles(t *testing.T) {
	for name, save := range map[string]func(string) string{
		"UTF-16":       func(s string) string { return "\xfe\xff\x00" + strings.Join(strings.Split(s, ""), "\x00") },
		"Windows-1252": func(s string) string { return "# caf\xe9\n" + s },
	} {
		r := resolveProject(t, projectWithEnvFiles, nil, ".env", save("A=1\r\n"), "db.env", save("B=2\r\n"))
		if len(r.Groups) != 1 || r.Groups[0].Program.Env["A"] != "1" || r.Groups[0].Program.Env["B"] != "2" {
			t.Errorf("%s: groups %+v, errors %v", name, r.Groups, r.Errors)
		}
	}
}

func TestValueThatIsNotUTF8IsRejectedWithItsLine(t *testing.T) {
	const bad = "# caf\xe9\nA=caf\xe9\n"
	for want, r := range map[string]ResolvedProject{
		" .env:2":        resolveProject(t, projectWithEnvFiles, nil, ".env", bad, "db.env", ""),
		"db.env:2":       resolveProject(t, projectWithEnvFiles, nil, ".env", "A=1", "db.env", bad),
		"compose.yaml:2": resolveProject(t, "services:\n  caf\xe9: {}", nil),
	} {
		if got := fmt.Sprint(r.Errors); !strings.Contains(got, want+": the text is not UTF-8") {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
