package statements

import (
	"strings"
	"testing"
	"unicode/utf8"
)

func TestRedactRemovesLiteralsAndKeepsNames(t *testing.T) {
	for _, tt := range []struct{ name, sql, want string }{
		{"white space", " SELECT a1,\n\tb$2 FROM t;\n", "SELECT a1, b$2 FROM t"},
		{"numbers", "SELECT 12, .5, 1.5e-3, 0xFF, 1_000, a-1", "SELECT ?, ?, ?, ?, ?, a-?"},
		{"signs", "UPDATE t SET a = a + -5 WHERE b=-1", "UPDATE t SET a = a + ? WHERE b=?"},
		{"parameters and booleans", "SELECT $1, $23, TRUE, false", "SELECT ?, ?, ?, ?"},
		{"doubled quotes", "SELECT 'it''s', '' FROM t", "SELECT ?, ? FROM t"},
		{"escapes", `SELECT E'a\'b', e'c\\', 'd\\' FROM t`, "SELECT ?, ?, ? FROM t"},
		{"prefixes", `SELECT B'01', x'ff', N'a', U&'\0061' UESCAPE '!'`, "SELECT ?, ?, ?, ? UESCAPE ?"},
		{"name that ends like a prefix", "SELECT date'2020-01-01'", "SELECT date?"},
		{"backslash that may escape a quote", `SELECT 'a\', 'b' FROM t`, "SELECT ?"},
		{"continued escape string", "SELECT E'a'\n'b\\'c' FROM t", "SELECT ? ?"},
		{"dollar quotes", "SELECT $$a'b$$, $x$ $$ $y$ $x$ FROM t", "SELECT ?, ? FROM t"},
		{"comments", "/* a /* 'b */ c */ SELECT -- it's\r1/**/FROM t", "SELECT ? FROM t"},
		{"quoted names", `SELECT "it's", "a""b" FROM t WHERE c = 'd"'`, `SELECT "it's", "a""b" FROM t WHERE c = ?`},
		{"cut in a string", "SELECT 'ab", "SELECT ?"},
		{"cut in dollar quotes", "DO $x$ab$x", "DO ?"},
		{"cut in a comment", "SELECT /* ab", "SELECT"},
		{"cut in a quoted name", `SELECT "ab`, "SELECT ?"},
		{"IN list", "SELECT a IN (1, -2,'c'::text, NULL), b in ($1)", "SELECT a IN (...), b in (...)"},
		{"subquery", "SELECT a IN (SELECT 1)", "SELECT a IN (SELECT ?)"},
		{"array", "SELECT ARRAY[1, 2]", "SELECT ARRAY[...]"},
		{"rows", "INSERT INTO t VALUES (1, 'a'), (2, NULL),(3, 'c')", "INSERT INTO t VALUES (?, ?), ..."},
		{"password", "ALTER ROLE a PASSWORD 'b'; SELECT c", "ALTER ROLE a PASSWORD ?; SELECT c"},
		{"password without single quotes", `create user a password "b" c`, "create user a password ?"},
		{"column named password", "SELECT password FROM t", "SELECT password FROM t"},
		{"settings", `SET app.key TO a; ALTER SYSTEM SET b = "c"`, "SET app.key TO ?; ALTER SYSTEM SET b = ?"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := Redact(tt.sql); got != tt.want {
				t.Errorf("Redact(%q) = %q, want %q", tt.sql, got, tt.want)
			}
		})
	}
}

// quoteInEachForm returns content as each kind of string and comment.
func quoteInEachForm(content string) []string {
	doubled := strings.ReplaceAll(content, "'", "''")
	escaped := strings.NewReplacer(`\`, `\\`, "'", `\'`).Replace(content)
	tag := "$t$"
	for strings.Contains(content+"$", tag) {
		tag = "$t" + tag[1:]
	}
	return []string{
		"'" + doubled + "'", "U&'" + doubled + "'", "n'" + doubled + "'", "E'" + escaped + "'",
		"'" + escaped + "'", // with standard_conforming_strings off
		"e''\n'" + escaped + "'",
		tag + content + tag,
		"/* /* " + strings.ReplaceAll(content, "*", " * ") + " */ Z */",
		"--" + strings.NewReplacer("\n", "", "\r", "").Replace(content) + "\n",
	}
}

// The statement has neither a Z nor a 7 outside its literals, and each character of a string is followed by a Z.
func FuzzRedactKeepsNoContentOfALiteral(f *testing.F) {
	for _, content := range []string{"", "a", `'`, `\`, `\'`, `\\'`, `''`, "$t$", "$$", "*/", "/*", "\n", `";--`} {
		f.Add(content, content, uint16(1000))
		f.Add(content, "b", uint16(12))
	}
	f.Fuzz(func(t *testing.T, first, second string, cut uint16) {
		marked := "Z" + strings.Join(strings.Split(second, ""), "Z")
		for _, a := range append(quoteInEachForm("Z"+first+"Z"), quoteInEachForm("Z"+first)...) {
			for _, b := range quoteInEachForm(marked) {
				sql := "SELECT " + a + `, "it's", 7.7e-7, f(` + b + ") FROM t WHERE c=-77"
				got := Redact(sql[:min(int(cut), len(sql))])
				if strings.ContainsAny(got, "Z7") {
					t.Fatalf("Redact(%q cut at %d) = %q", sql, cut, got)
				}
			}
		}
		if got := Redact(first); !utf8.ValidString(got) {
			t.Fatalf("Redact(%q) = %q, which is not UTF-8", first, got)
		}
	})
}

func TestShortenKeepsBothEndsOfALongStatement(t *testing.T) {
	got := shorten("SELECT " + strings.Repeat("é, ", 200) + "b FROM t")
	if !strings.HasPrefix(got, "SELECT é") || !strings.HasSuffix(got, "b FROM t") || !utf8.ValidString(got) ||
		utf8.RuneCountInString(got) > maxTextLength {
		t.Errorf("shorten returned %q", got)
	}
}
