package secret

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// setSecrets replaces the registered secrets with values for the duration of the test.
func setSecrets(t *testing.T, values ...string) {
	s := new(Set)
	for _, v := range values {
		s.Add("password", v)
	}
	registry.Store(s)
	t.Cleanup(func() { registry.Store(nil) })
}

func TestSecretsAreFoundInFlagsVariablesURLsAndConfigText(t *testing.T) {
	// The expected secrets are enclosed in « and ».
	for _, want := range []string{
		"redis-server --requirepass «pw» --masterauth «a,b»", "db --api-key=«abc» --port 1", "PGPASSWORD=«1234» psql",
		"db --password '«two words»'", "postgres://u:«p@ss»@h/db?token=«t1»&x=1", "redis://:«pw»@{leader}:6379",
		"port 1\nrequirepass «pw»\n", `{"apiKey": "«abc»", "key": "k1", "token": 1234}`, "{DB_SECRET: «s», A: b}",
		"redis-cli -h n1 -a «pw» --no-auth-warning ping", "mysql -uroot -p«pw»", "curl -u me:«pw» n1",
		`curl -H "Authorization: Bearer «abc»"`, "create user u password '«pw»'", "<password>«pw»</password>",
		"${DB_PASSWORD:-«pw»}", "root:«pw»@tcp(n1)/db", "redis-cli AUTH «pw»",
		"redis-cli set key value", "--key-maximum 1000 --keys 5 --key-pattern R:R", "AUTH=true MONKEY=x PWD=/Home",
		"--password-file x --tls-key /etc/k.pem", `--password "$PW" --token ${T} --auth ${secret:A}`,
		"initdb --auth trust", "--initial-cluster-token t", "token = line.split()", "the password is wrong",
		"psql --password --host h", "http://auth:8080/", "key = k", "HOT_KEY=90%",
	} {
		text := strings.NewReplacer("«", "", "»", "").Replace(want)
		got := Replace(text, findDeclaredSecrets(text), func(s Span) string { return "«" + text[s.Start:s.End] + "»" })
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestMaskHidesPlainEncodedAndTruncatedSecrets(t *testing.T) {
	setSecrets(t, `made"up <&/é`, "postgres", "swordfish", "made-up-long-token-1")
	for text, want := range map[string]string{
		`made"up <&/é made\"up \u003c\u0026/é made\"up <&/\u00e9`:      "*** *** ***",
		`made%22up+%3C%26%2F%C3%A9 made&quot;up &lt;&amp;/é`:           "*** ***",
		"postgres://postgres:postgres@n1 PGPASSWORD=postgres postgres": "postgres://postgres:***@n1 PGPASSWORD=*** postgres",
		`bad swordfish, "made-up-long-to"...`:                          `bad ***, "***"...`,
	} {
		if got := Mask(text); got != want {
			t.Errorf("Mask(%q) = %q, want %q", text, got, want)
		}
	}
	if expr := MatchMaskedToo(`^up with swordfish$`); !regexp.MustCompile(expr).MatchString("up with ***") {
		t.Errorf("%s does not match the masked line", expr)
	}
}

func TestMaskJSONHidesSecretsButKeepsKeysAndIdentifiers(t *testing.T) {
	setSecrets(t, "pass", "uniform", "100000", "k1")
	const same = `{"verdict":"pass","dist":"uniform","uniform":100000,"key":"k1",`
	got := MaskJSON([]byte(same + `"env":{"TOKEN":"k1","N":"k1"},"command":["redis-cli","-a","pass","uniform"]}`))
	want := same + `"env":{"TOKEN":"***","N":"k1"},"command":["redis-cli","-a","***","***"]}`
	if string(got) != want || MaskOutput(same) != same {
		t.Errorf("got %s, want %s; on a terminal %s", got, want, MaskOutput(same))
	}
}

func TestWriterMasksSecretSplitAcrossWrites(t *testing.T) {
	setSecrets(t, "made-up-long-token-1")
	const text = "a made-up-long-token-1 b made"
	want := regexp.MustCompile(`^a m?a?d?\*\*\* b made$`)
	for cut := range text {
		var b strings.Builder
		w := NewWriter(&b)
		_, _ = w.Write([]byte(text[:cut]))
		_, _ = w.Write([]byte(text[cut:]))
		if err := w.Flush(); err != nil || !want.MatchString(b.String()) {
			t.Errorf("cut at %d: %q, %v", cut, &b, err)
		}
	}
}

func TestSecretsAreInheritedThroughEnvironmentVariables(t *testing.T) {
	setSecrets(t, "made-up-1")
	name, encoded, _ := strings.Cut(Environ()[0], "=")
	t.Setenv(name, encoded)
	setSecrets(t)
	InheritFromEnviron()
	if got := Mask("made-up-1"); got != Placeholder || os.Getenv(name) != "" {
		t.Errorf("got %q, and %s=%q", got, name, os.Getenv(name))
	}
}

func FuzzMaskJSON(f *testing.F) {
	f.Add(`--token "a\"b" x://u:p@h password ""`, `<\`)
	f.Fuzz(func(t *testing.T, text, tail string) {
		value := "Z9-" + strings.ToValidUTF8(tail, "") + "-Z9"
		setSecrets(t, value)
		doc, _ := json.Marshal(map[string][]string{"command": {text, text + value + text}})
		registeredSet().AddFromPlanJSON(doc)
		var back map[string][]string
		if err := json.Unmarshal(MaskJSON(doc), &back); err != nil || strings.Contains(back["command"][1], value) {
			t.Errorf("%s became %q, %v", doc, back, err)
		}
	})
}

func TestSecretIsMaskedInTheBase64OfALongerText(t *testing.T) {
	const password = "madeUp7Qx2Lm9"
	setSecrets(t, password)
	for _, user := range []string{"a", "ab", "abc"} {
		encoded := base64.StdEncoding.EncodeToString([]byte(user + ":" + password + "!"))
		if masked := Mask(encoded); !strings.Contains(masked, Placeholder) || len(masked) > len(encoded)-len(password) {
			t.Errorf("the login of %s is masked as %q", user, masked)
		}
	}
}

func TestLabelIsMaskedAlikeInASeriesAndInAnExpectation(t *testing.T) {
	setSecrets(t, "swordfish", `made"up/1`, "made-up-2", "postgres", "100000")
	for _, tt := range []struct{ name, value, want string }{
		{"app", "swordfish", "***1***"},
		{"app", "swordfish-db", "***1***-db"},
		{"app", `made"up/1`, "***2***"},
		{"app", "made-up-2", "***3***"},
		{"app", "bWFkZS11cC0y", "***3.2***"},
		{"app", "postgres", "postgres"},
		{"le", "100000", "100000"},
		{"auth", "postgres", "***4***"},
	} {
		if got := MaskLabel(tt.name, tt.value); got != tt.want {
			t.Errorf("%s=%q is masked as %q, want %q", tt.name, tt.value, got, tt.want)
		}

		plan := func(value string) string {
			text := fmt.Sprintf(`max(jobs_total{%s=%q, %[1]s != %[2]q}) = 0`, tt.name, value)
			return fmt.Sprintf(`{"expect": [{"text": %q}]}`, text)
		}
		if got := string(MaskJSON([]byte(plan(tt.value)))); got != plan(tt.want) {
			t.Errorf("got %s, want %s", got, plan(tt.want))
		}
	}
}
