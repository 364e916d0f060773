package plan

import (
	_ "embed"
	"fmt"
	"io"
	"strings"
)

//go:embed faults_intro.md
var introduction string

// Markdown writes the reference of all faults, docs/reference/faults.md.
func Markdown(w io.Writer) error {
	var b strings.Builder
	b.WriteString(introduction)
	b.WriteString("\n## All faults\n\n| fault | effect |\n|---|---|\n")
	for _, k := range Kinds {
		fmt.Fprintf(&b, "| [`%s`](#%s) | %s |\n", k.Name, strings.ReplaceAll(k.Name, ".", ""), k.Doc)
	}
	for _, k := range Kinds {
		fmt.Fprintf(&b, "\n## %s\n\n%s.\n\n", k.Name, upper(k.Doc))
		fmt.Fprintf(&b, "- **Mechanism**: %s.\n- **Providers**: `%s`.\n- **Verified by**: %s.\n", k.Mechanism,
			strings.Join(Providers[k.Name], "`, `"), k.Probe)
		if k.Met != "" {
			fmt.Fprintf(&b, "- **Has an effect only if** %s.\n", k.Met)
		}
		for _, name := range Providers[k.Name] {
			for _, l := range limitations[k.Name][name] {
				fmt.Fprintf(&b, "- **Not supported by `%s`** (`%s`): %s. Use %s.\n", name, l.Param, l.Why, l.Cure)
			}
		}
		if k.Instant {
			b.WriteString("- `for` is not needed: the fault ends by itself.\n")
		}
		b.WriteString("\n| parameter | type | default | range | meaning |\n|---|---|---|---|---|\n")
		switch k.Where {
		case OnNodes:
			b.WriteString("| `on` | selector, required | | | nodes to inject into |\n")
		case Cut:
			b.WriteString("| `split` | groups | | | `\"n1 \\| n2,n3\"`: no packet passes between the groups; " +
				"a node in no group keeps all its links; instead of from and to |\n")
			fallthrough
		default:
			b.WriteString("| `from`, `to` | selectors | | | directed links; `from: every pair` means all links |\n")
			b.WriteString("| `plane` | word | peer | peer, client, both | links between nodes (peer), links with clients, or both |\n")
		}
		for _, p := range k.Params {
			mark := map[Worse]string{Higher: " ↑", Lower: " ↓"}[p.Worse]
			fmt.Fprintf(&b, "| `%s`%s | %s | %s | %s | %s |\n", p.Name, mark, p.kind(), p.Default, p.bounds(), p.Doc)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (p Param) kind() string {
	if p.Required {
		return string(p.Type) + ", required"
	}
	return string(p.Type)
}

func (p Param) bounds() string {
	switch {
	case p.Words != nil:
		return strings.Join(p.Words, ", ")
	case p.Type == Durations:
		return "longest delay " + p.Min + " … " + p.Max
	case p.Min != "" && p.Max != "":
		return p.Min + " … " + p.Max
	case p.Max != "":
		return "≤ " + p.Max
	}
	return ""
}

func upper(s string) string { return strings.ToUpper(s[:1]) + s[1:] }
