package runner

import (
	"slices"
	"strings"

	"brownout/internal/escape/secret"
	"brownout/internal/report/text"
)

// RedactedCommandLine quotes a command for use in a message. It hides the value of each PATH=VALUE argument that could
// hold a secret, because the scenario may not have registered its secrets yet.
func RedactedCommandLine(argv ...string) string {
	var shown []string
	for _, arg := range argv {
		setting := arg
		if strings.HasPrefix(arg, "-") { // a flag such as --set=PATH=VALUE: keep the part after the flag's name
			_, setting, _ = strings.Cut(arg, "=")
		}
		name, value, _ := strings.Cut(setting, "=")
		path := strings.Split(name, ".")
		plainSetting := slices.Contains(path, "config") && !strings.ContainsAny(value, " =@")
		input := secret.IsProgramInputField(path) && !plainSetting
		if value != "" && (input || secret.IsSecretName(path[len(path)-1]) || strings.Contains(value, "{")) {
			arg = strings.TrimSuffix(arg, value) + "..."
		}
		shown = append(shown, secret.Mask(arg))
	}
	return text.QuoteCommand(shown...)
}
