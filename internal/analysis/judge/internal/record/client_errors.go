package record

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// maxReportedErrors is the number of distinct client errors that a result lists.
const maxReportedErrors = 3

// maxErrorTexts is the maximum number of distinct errors that are counted. Errors that first appear after the limit is
// reached are too rare to be reported.
const maxErrorTexts = 10_000

// An ErrorTally counts the errors of operations that did not succeed. Texts that differ only in numbers count as one
// error, and the first such text is reported.
type ErrorTally struct {
	// byText is keyed by an operation's outcome followed by its error text without numbers.
	byText map[string]*run.ClientError
	// bursts holds when each error occurred on each node.
	bursts map[errorSite][]run.Span
	// keyBuf is a reusable buffer for building the keys of byText.
	keyBuf []byte
	warmup run.Span
}

type errorSite struct {
	err  *run.ClientError
	node string
}

// maxGapInBurst is the longest time between two errors of one burst.
const maxGapInBurst = int64(time.Second)

func (t *ErrorTally) Add(o *history.Op) {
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
			t.bursts = map[errorSite][]run.Span{}
		}
		e = &run.ClientError{Outcome: string(o.Outcome), Text: strings.Clone(o.Error)}
		t.byText[string(t.keyBuf)] = e
	}

	e.Count++
	if t.warmup.Contains(o.Due) {
		e.InWarmup++
	}

	site := errorSite{e, o.Node}
	bursts := t.bursts[site]
	if last := len(bursts) - 1; last >= 0 && o.Call-bursts[last].End <= maxGapInBurst {
		bursts[last] = run.Span{Start: min(bursts[last].Start, o.Call), End: max(bursts[last].End, o.Return)}
		return
	}
	site.node = strings.Clone(o.Node)
	t.bursts[site] = append(bursts, run.Span{Start: o.Call, End: o.Return})
}

// TimesOf returns the bursts of matching errors on each node.
func (t *ErrorTally) TimesOf(matches func(text string) bool) map[string][]run.Span {
	byNode := map[string][]run.Span{}
	for site, bursts := range t.bursts {
		if matches(site.err.Text) {
			byNode[site.node] = append(byNode[site.node], bursts...)
		}
	}
	return byNode
}

// Bursts returns the periods in which requests kept failing, with any error. Each has a margin.
func (t *ErrorTally) Bursts() (all []run.Span) {
	for _, bursts := range t.bursts {
		for _, burst := range bursts {
			all = append(all, burst.Widen(maxGapInBurst/2))
		}
	}
	return MergeSpans(all)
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

func (t *ErrorTally) MostCommon() (out []run.ClientError) {
	for _, key := range slices.Sorted(maps.Keys(t.byText)) {
		out = append(out, *t.byText[key])
	}
	slices.SortStableFunc(out, func(a, b run.ClientError) int { return cmp.Compare(b.Count, a.Count) })
	return out[:min(len(out), maxReportedErrors)]
}

// ClientCrashes summarizes the operations, of any phase, on which the client itself failed: the user's client program
// exited or violated its protocol, or a built-in client could not represent the store's reply.
type ClientCrashes struct {
	Count     int
	FirstAt   int64 // return time of the first failed operation
	FirstText string
	FirstKind history.ClientFailure // kind of the first failure
}

func (c *ClientCrashes) add(o *history.Op) {
	if !o.ClientFailure().Certain() {
		return
	}
	c.Count++
	if c.Count == 1 || o.Return < c.FirstAt {
		c.FirstAt = o.Return
		c.FirstKind = o.ClientFailure()
		c.FirstText = fmt.Sprintf("%s; the request was %s %s at %s", o.Error, o.Kind, o.Key,
			quantity.TimeOffset(o.Call))
	}
}

// unfamiliarReplies counts the operations that ended with [history.ErrUnfamiliarReply].
type unfamiliarReplies struct {
	count int
	first string

	DoubtfulWrite string // the error of the first write that may have been acknowledged
}

func (u *unfamiliarReplies) add(o *history.Op) {
	if !o.HasUnfamiliarReply() {
		return
	}
	if u.DoubtfulWrite == "" && o.MayBeAcknowledged() {
		u.DoubtfulWrite = strings.Clone(o.Error)
	}
	u.count++
	if u.count == 1 {
		u.first = fmt.Sprintf("%s at %s got a %s", o.Kind, quantity.TimeOffset(o.Return), o.Error)
	}
}

func (u *unfamiliarReplies) Warning() string {
	if u.count == 0 {
		return ""
	}
	return findings.OneLine(fmt.Sprintf("%s (%s, counted as errors); if that is a normal reply, describe "+
		"it in success or absent",
		u.first, quantity.Plural(u.count, "request")))
}
