package judge

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"brownout/internal/history"
	"brownout/internal/run"
)

// maxReportedErrors is the number of distinct client errors that a result lists.
const maxReportedErrors = 3

// maxErrorTexts is the maximum number of distinct errors that are counted. Errors that first appear after the limit is
// reached are too rare to be reported.
const maxErrorTexts = 10_000

// An errorTally counts the errors of operations that did not succeed. Texts that differ only in numbers count as one
// error, and the first such text is reported.
type errorTally struct {
	// byText is keyed by an operation's outcome followed by its error text without numbers.
	byText map[string]*run.ClientError
	// keyBuf is a reusable buffer for building the keys of byText.
	keyBuf []byte
	warmup run.Span
}

func (t *errorTally) add(o *history.Op) {
	if o.Error == "" || o.Served() {
		return
	}
	t.keyBuf = appendWithoutNumbers(append(t.keyBuf[:0], o.Outcome...), o.Error)
	e := t.byText[string(t.keyBuf)]
	if e == nil {
		if len(t.byText) >= maxErrorTexts {
			return
		}
		if t.byText == nil {
			t.byText = map[string]*run.ClientError{}
		}
		e = &run.ClientError{Outcome: string(o.Outcome), Text: strings.Clone(o.Error)}
		t.byText[string(t.keyBuf)] = e
	}

	e.Count++
	if t.warmup.Contains(o.Due) {
		e.InWarmup++
	}
}

// appendWithoutNumbers appends text to b, replacing each integer or decimal number with "#".
func appendWithoutNumbers(b []byte, text string) []byte {
	skipDigits := func(i int) int {
		for i < len(text) && text[i] >= '0' && text[i] <= '9' {
			i++
		}
		return i
	}
	for i := 0; i < len(text); {
		end := skipDigits(i)
		if end == i {
			b = append(b, text[i])
			i++
			continue
		}
		if end < len(text) && text[end] == '.' && skipDigits(end+1) > end+1 {
			end = skipDigits(end + 1)
		}
		b = append(b, '#')
		i = end
	}
	return b
}

func (t *errorTally) mostCommon() (out []run.ClientError) {
	for _, key := range slices.Sorted(maps.Keys(t.byText)) {
		out = append(out, *t.byText[key])
	}
	slices.SortStableFunc(out, func(a, b run.ClientError) int { return cmp.Compare(b.Count, a.Count) })
	return out[:min(len(out), maxReportedErrors)]
}
