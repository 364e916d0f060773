package theme

import (
	"html/template"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestHeaderShowsTheVerdictAndEscapesTheName(t *testing.T) {
	page := template.Must(NewTemplate("page").Parse(`{{template "head" .}}{{template "header" .}}`))
	for _, test := range []struct {
		header Header
		want   string
	}{
		{Header{Verdict: run.Pass}, `<p class="verdict pass"><b>✓ PASS</b>`},
		{Header{Verdict: run.Violation, Label: "2 findings"}, `<p class="verdict violation"><b>✗ 2 FINDINGS</b>`},
		{Header{Verdict: run.Inconclusive, Name: "a"}, "<title>INCONCLUSIVE: a</title>"},
		{Header{Command: "sweep", Name: "a"}, "<title>sweep: a</title>"},
		{Header{Name: "<img>"}, `<p class="verdict none"><span>&lt;img&gt;</span>`},
		{Header{}, "<style>" + Stylesheet + "</style>"},
	} {
		var got strings.Builder
		if err := page.Execute(&got, test.header); err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(got.String(), test.want) {
			t.Errorf("the page for %+v lacks %.80q", test.header, test.want)
		}
	}
}
