package text

import (
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// StoreSentences states each store's failure detector, and its settings that differ from the store's own defaults.
func StoreSentences(stores []run.StoreSettings) (sentences []string) {
	for _, store := range stores {
		for _, sentence := range storeSentences(store) {
			if store.Group != "" {
				sentence = "Group " + store.Group + ": " + sentence
			}
			sentences = append(sentences, sentence)
		}
	}
	return sentences
}

func storeSentences(store run.StoreSettings) []string {
	if !store.BuiltIn {
		return []string{
			"brownout changes none of the program's settings, and does not know its failure detector's timeout.",
		}
	}

	var byBrownout, byScenario []string
	for _, s := range store.Changed {
		value := strings.ReplaceAll(strings.TrimSpace(s.Value), "\n", "; ")
		item := s.Name + "=" + value + inParentheses(withLabel("default ", s.Default))
		if s.ByScenario {
			byScenario = append(byScenario, item)
		} else {
			byBrownout = append(byBrownout, item)
		}
	}

	sentences := []string{"The failure detector's timeout is " + describeDetector(store.Detector) + "."}
	if byBrownout != nil {
		sentences = append(sentences, "brownout sets "+strings.Join(byBrownout, ", ")+".")
	}
	if byScenario != nil {
		sentences = append(sentences, "The scenario sets "+strings.Join(byScenario, ", ")+".")
	}
	if len(store.Changed) == 0 {
		sentences = append(sentences, "All settings are the store's defaults.")
	}
	if store.Caveat != "" {
		sentences = append(sentences, store.Caveat)
	}
	return sentences
}

// describeDetector returns a failure detector's timeout, its setting, and how it relates to the store's default.
func describeDetector(d run.FailureDetector) string {
	if d.Timeout == 0 {
		return "unknown"
	}

	timeout := quantity.Duration(d.Timeout)
	if d.MaxTimeout > d.Timeout {
		timeout += " to " + quantity.Duration(d.MaxTimeout)
	}
	origin := "the store's default"
	if d.Timeout != d.Default {
		origin += " is " + quantity.Duration(d.Default)
	}
	return timeout + inParentheses(joinNonEmpty("; ", d.Setting, origin))
}
