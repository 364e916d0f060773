package kvserver

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"brownout/kvserver/internal/resp"
)

const readmeFile = "README.md"

// TestReadmeTablesMatchTheCode checks that the generated tables in README.md match the code; -update rewrites them.
func TestReadmeTablesMatchTheCode(t *testing.T) {
	old, err := os.ReadFile(readmeFile)
	if err != nil {
		t.Fatal(err)
	}
	text := string(old)
	for name, list := range map[string]string{"limits": markdownLimitsTable(), "commands": markdownCommandsTable(), "settings": markdownSettingsTable(t)} {
		part := regexp.MustCompile(`(?s)(<!-- ` + name + ` -->\n).*?(<!-- end -->)`)
		if !part.MatchString(text) {
			t.Fatalf("%s has no place for %s", readmeFile, name)
		}
		text = part.ReplaceAllStringFunc(text, func(s string) string {
			m := part.FindStringSubmatch(s)
			return m[1] + list + m[2]
		})
	}
	switch {
	case text == string(old):
	case *updateGolden:
		if err := os.WriteFile(readmeFile, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	default:
		t.Errorf("%s does not say what the code does; go test ./kvserver -run TestReadmeTablesMatchTheCode -update",
			readmeFile)
	}
	example := regexp.MustCompile("(?s)```json\n(.*?)```").FindStringSubmatch(text)
	if _, err := ParseConfig([]byte(example[1])); err != nil {
		t.Errorf("the manual's example: %v", err)
	}
}

// TestReadmeDocumentsEveryErrorPrefix checks that README.md explains every error prefix in the source, since clients
// act on the prefix.
func TestReadmeDocumentsEveryErrorPrefix(t *testing.T) {
	text, err := os.ReadFile(readmeFile)
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range regexp.MustCompile(`"([A-Z]{5,}) [^|]`).FindAllSubmatch(source, -1) {
			if found++; !strings.Contains(string(text), fmt.Sprintf("`%s", m[1])) {
				t.Errorf("%s does not explain the error %s of %s", readmeFile, m[1], file)
			}
		}
	}
	if found < 10 {
		t.Errorf("found %d errors in the source: the pattern does not fit", found)
	}
}

func markdownLimitsTable() string {
	var b strings.Builder
	b.WriteString("| | at most |\n|---|---|\n")
	for _, l := range []struct {
		what     string
		maxBytes int
	}{{"key", maxKeyBytes}, {"value", maxValueBytes}, {"command, with all its arguments", resp.MaxRequestBytes}} {
		size := fmt.Sprintf("%d KiB", l.maxBytes>>10)
		if l.maxBytes >= 1<<20 {
			size = fmt.Sprintf("%d MiB", l.maxBytes>>20)
		}
		fmt.Fprintf(&b, "| %s | %s |\n", l.what, size)
	}
	fmt.Fprintf(&b, "| name of a session or client | %d bytes |\n| sessions of a shard; the one unused for longest is forgotten | %d, with %d MiB of results |\n",
		maxSessionIDBytes, maxSessions, maxSessionBytes>>20)
	return b.String()
}

func markdownCommandsTable() string {
	var b strings.Builder
	b.WriteString("| command | |\n|---|---|\n")
	for _, s := range commands {
		if s.isTxnControl {
			continue
		}
		call := strings.TrimSpace(strings.ToUpper(s.name) + " " + s.usage)
		fmt.Fprintf(&b, "| `%s` | %s |\n", strings.ReplaceAll(call, "|", `\|`), s.summary)
	}
	return b.String()
}

// markdownSettingsTable returns the README's table of settings, built from the configuration's fields and their
// trailing comments.
func markdownSettingsTable(t *testing.T) string {
	var b strings.Builder
	b.WriteString("| setting | |\n|---|---|\n")
	manual, err := os.ReadFile("../docs/reference/stores.md")
	if err != nil {
		t.Fatal(err)
	}
	inManual := regexp.MustCompile(`(?s)# Settings of kvserver\n.*?(\n#|$)`).FindString(string(manual))

	var shared []string
	list := func(file, name, prefix string) {
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(parsed, func(n ast.Node) bool {
			s, ok := n.(*ast.TypeSpec)
			if !ok || s.Name.Name != name {
				return true
			}
			for _, f := range s.Type.(*ast.StructType).Fields.List {
				tag, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
				about := strings.TrimSpace(f.Comment.Text())
				if about == "" {
					t.Errorf("%s: %s%s says nothing", file, prefix, tag)
				}
				if name := "`" + prefix + tag + "`"; strings.Contains(inManual, "| "+name+" |") {
					shared = append(shared, name)
					continue
				}
				fmt.Fprintf(&b, "| `%s%s` | %s |\n", prefix, tag, strings.ReplaceAll(about, "|", `\|`))
			}
			return false
		})
	}
	list("config.go", "Config", "")
	list("config.go", "Peer", "peers[].")
	list("downstream.go", "Downstream", "downstream.")
	return b.String() + "\nThe manual describes these: " + strings.Join(shared, ", ") + ".\n"
}
