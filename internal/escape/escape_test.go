package escape

import (
	"encoding/json"
	"encoding/xml"
	"io"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

func TestSpecialCharactersAreEscapedForEachOutputFormat(t *testing.T) {
	for _, tt := range []struct {
		name     string
		escape   func(string) string
		in, want string
	}{
		{"plain text stays", Terminal, "n1>n2 ✓ 5µs [::1]:80 a::b\n\tnext", "n1>n2 ✓ 5µs [::1]:80 a::b\n\tnext"},
		{"control characters", Terminal, "\x1b[31m\a\r\x7f\u009b\u202e\xff", `\u001b[31m\u0007\r\u007f\u009b\u202e\xff`},
		{"CI command at the start of a line", Terminal, "a\n::error::x", "a\n" + `:\u003aerror::x`},
		{"CI command after blanks", Terminal, " \t\u00a0::error::x", " \t\u00a0" + `:\u003aerror::x`},
		{"CI command within a line", Terminal, "a ###[error]x ##vso[y]", `a ###\u005berror]x ##vso\u005by]`},
		{"line breaks and tabs in a one-line field", SingleLine, "a\nb\tc\x1b", `a\nb c\u001b`},
		{"message of a GitHub workflow command", GitHubMessage, "5%\nb\r", `5%25%0Ab\r`},
		{"property of a GitHub workflow command", GitHubProperty, "a::b,c", "a%3A%3Ab%2Cc"},
		{"Markdown link", Markdown, "![l](http://127.0.0.1/) www.a", `!\[l\](http\://127.0.0.1/) www\.a`},
		{"inline markup", Markdown, "*a* `b` <i>&lt; \\|\n# c", "\\*a\\* \\`b\\` &lt;i>&amp;lt; \\\\\\| \\# c"},
		{"underscores", Markdown, "_a_b_ c__d", `\_a_b\_ c\_\_d`},
		{"Markdown list", Markdown, " - a", `\- a`},
		{"Markdown numbered list", Markdown, "12. a", `12\. a`},
		{"Markdown quote", Markdown, ">a", `\>a`},
		{"numbers in Markdown", Markdown, "-1.5ms", "-1.5ms"},
		{"code fence inside a Markdown code block", MarkdownBlock, "a\n```\n", "````\na\n```\n````\n"},
		{"HTML markup", HTML, "<b id=\"x\">\x00", `&lt;b id=&#34;x&#34;&gt;\u0000`},
		{"spreadsheet formula in CSV", CSV, "=1+1", "'=1+1"},
		{"a formula after blanks", CSV, " @a", "' @a"},
		{"a formula that starts like a number", CSV, "-1+a()", "'-1+a()"},
		{"a formula after a tab", CSV, "\t=a\n", `\t=a\n`},
		{"number in CSV", CSV, "-1.5e+06", "-1.5e+06"},
		{"an empty cell", CSV, "", ""},
		{"OpenMetrics label value", OpenMetrics, "a\"\\\n\x1b", `a\"\\\n\\u001b`},
		{"OpenMetrics metric name", MetricName, "a_1{b} é\n", "a_1_b____"},
		{"EDN string", EDN, "a\"\\\n\x1bé", `"a\"\\\n\u001bé"`},
	} {
		if got := tt.escape(tt.in); got != tt.want {
			t.Errorf("%s: %q becomes %q, want %q", tt.name, tt.in, got, tt.want)
		}
	}
}

func TestRawWriterBypassesEscaping(t *testing.T) {
	var b strings.Builder
	w := NewWriter(&b)
	io.WriteString(w, "a")
	io.WriteString(RawWriter(w), "\x1b[0m\n::error::ours\n")
	io.WriteString(w, "::error::theirs")
	if got, want := b.String(), "a\x1b[0m\n::error::ours\n"+`:\u003aerror::theirs`; got != want {
		t.Errorf("wrote %q, want %q", got, want)
	}
}

var ciCommandPattern = regexp.MustCompile(`(?m)^[\s\pZ]*::|##\[`)

func FuzzEscape(f *testing.F) {
	seeds := []string{"::error::a", "é\n  ::a\r::b", "##[a]\x1b[0m", "\xe2\x82", "\U000e0001\u2028<&\x7f", ":::"}
	for i, s := range seeds {
		f.Add(s, uint8(i))
	}
	f.Fuzz(func(t *testing.T, s string, split uint8) {
		got := Terminal(s)
		control := func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }
		if ciCommandPattern.MatchString(got) || strings.ContainsFunc(got, control) || !utf8.ValidString(got) {
			t.Errorf("Terminal(%q) = %q, which has a command or a control character", s, got)
		}
		if again := Terminal(got); again != got {
			t.Errorf("Terminal(%q) = %q: escaping twice changes the text", got, again)
		}

		var b strings.Builder
		w := NewWriter(&b)
		for rest := s + "\n"; rest != ""; {
			n := min(int(split%4)+1, len(rest))
			io.WriteString(w, rest[:n])
			rest = rest[n:]
		}
		if b.String() != got+"\n" {
			t.Errorf("%q in pieces becomes %q, want %q", s, b.String(), got+"\n")
		}

		var back string
		if err := xml.Unmarshal([]byte("<a>"+HTML(s)+"</a>"), &back); err != nil || back != NonGraphic(s) {
			t.Errorf("HTML(%q) reads as %q, %v", s, back, err)
		}
		if !utf8.ValidString(s) {
			return
		}
		doc, _ := json.Marshal(s)
		for _, text := range []string{Terminal(string(doc)), EDN(s)} { // the escapes that EDN uses are also valid JSON
			if err := json.Unmarshal([]byte(text), &back); err != nil || back != s {
				t.Errorf("%s reads as %q, %v; want %q", text, back, err, s)
			}
		}
	})
}
