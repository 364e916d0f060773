package scenarios

import (
	"testing"

	"brownout/internal/escape/secret"
)

func TestParametersAndCookiesAreMaskedWithoutRenamingOtherSecrets(t *testing.T) {
	doc, errs := openDocument([]byte(`version: 1
workload:
  headers: {Cookie: lang=en; sid=made7up1}
  requests:
    - {path: "/a?key=made7up2&token=made7up3", verify: {path: "/a?key={key}&sig=made7up4&token=made7up5"}}
`), "x.yaml")
	if errs != nil {
		t.Fatal(errs)
	}

	secrets := doc.findSecrets()
	for name, want := range map[string]string{"TOKEN_3": "made7up5", "URL_KEY": "made7up2"} {
		if got, _ := secrets.Lookup(name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if got := secret.Mask("lang=en {key} made7up1 made7up2 made7up4"); got != "lang=en {key} *** *** ***" {
		t.Errorf("a log line is masked as %q", got)
	}
}
