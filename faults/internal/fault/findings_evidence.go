package fault

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/run"
)

// Findings collect the reasons why a meter cannot verify a fault. Evidence against the fault makes the verdict "no". A
// mere lack of evidence makes it inconclusive.
type Findings struct {
	counterEvidence, inconclusive findingList
	// minDuration is how long the fault must last for the probe to get enough samples; see [Findings.TooFewSamples].
	minDuration  time.Duration
	idleFindings int // how much of the counter-evidence more load would remove
	usages       []Usage
}

// A findingList holds the messages recorded so far, and the cause of the first message that had one.
type findingList struct {
	messages []string
	cause    run.Cause
}

func (f *findingList) add(c run.Cause, format string, args []any) {
	f.messages = append(f.messages, fmt.Sprintf(format, args...))
	if f.cause == "" {
		f.cause = c
	}
}

// Mismatch records that a measured value differs from the requested one.
func (f *Findings) Mismatch(format string, args ...any) { f.counterEvidence.add("", format, args) }

// NoEffect records that the fault had no effect, for a known cause.
func (f *Findings) NoEffect(c run.Cause, format string, args ...any) {
	f.counterEvidence.add(c, format, args)
	if c == run.CauseNoAffectedCall {
		f.idleFindings++
	}
}

// BelowLimit records that only the node's load could show a limit, and has not reached it.
func (f *Findings) BelowLimit(format string, args ...any) {
	f.NoEffect(run.CauseLimitNotReached, format, args...)
	f.idleFindings++
}

// Unknown records that the measurement is inconclusive, and that a longer fault would not have helped.
func (f *Findings) Unknown(c run.Cause, format string, args ...any) {
	f.inconclusive.add(c, format, args)
}

// TooFewSamples records that the probe has too few samples. minDuration is how long the fault must last to yield
// enough.
func (f *Findings) TooFewSamples(minDuration time.Duration, format string, args ...any) {
	f.inconclusive.add(run.CauseTooShort, format, args)
	f.minDuration = max(f.minDuration, minDuration)
}

// IsEmpty reports whether nothing was recorded.
func (f *Findings) IsEmpty() bool {
	return f.counterEvidence.messages == nil && f.inconclusive.messages == nil
}

// Answer converts the findings into the results of [Meter.Measure], with the given values and summary. The verdict is
// yes if nothing was recorded, and no if there is evidence against the fault. If there is only a lack of evidence,
// Answer returns an [*InconclusiveError].
func (f *Findings) Answer(values map[string]any, summary string) (Reading, Answer, error) {
	const maxMessages = 4 // a fault on many links can have one message per link
	messages := slices.Concat(f.counterEvidence.messages, f.inconclusive.messages)
	if f.IsEmpty() {
		f.reportUsage(values)
		return Reading{Values: values}, Answer{Yes: true, Why: summary}, nil
	}
	lacksOnlyLoad := f.idleFindings == len(messages)
	if len(messages) > maxMessages {
		messages = append(messages[:maxMessages], fmt.Sprintf("and %d more", len(messages)-maxMessages))
	}
	why := strings.TrimPrefix(summary+": "+strings.Join(messages, "; "), ": ")
	switch {
	case f.counterEvidence.cause != "":
		return Reading{Values: f.counterEvidence.cause.Mark(values), LacksOnlyLoad: lacksOnlyLoad}, Answer{Why: why}, nil
	case f.counterEvidence.messages != nil:
		return Reading{Values: values}, Answer{Why: why}, nil
	case f.inconclusive.cause == run.CauseTooShort:
		values = run.MarkTooShort(values, f.minDuration)
	default:
		values = f.inconclusive.cause.Mark(values)
	}
	return Reading{Values: values}, Answer{}, &InconclusiveError{Why: why}
}

// AnswerYes returns the results of a meter whose check passed. The formatted message is the evidence.
func AnswerYes(values map[string]any, format string, args ...any) (Reading, Answer, error) {
	return Reading{Values: values}, Answer{Yes: true, Why: fmt.Sprintf(format, args...)}, nil
}

// AnswerNo returns the results of a meter whose check failed. The formatted message is the evidence.
func AnswerNo(values map[string]any, format string, args ...any) (Reading, Answer, error) {
	return Reading{Values: values}, Answer{Why: fmt.Sprintf(format, args...)}, nil
}

// AnswerFromDeviations returns the results of a meter, given a list of deviations from the requested fault. The verdict
// is yes if the list is empty; see [Findings.Answer].
func AnswerFromDeviations(values map[string]any, summary string, deviations []string) (Reading, Answer, error) {
	return (&Findings{counterEvidence: findingList{messages: deviations}}).Answer(values, summary)
}

// AnswerUnknown returns the results of a meter that has evidence neither for a fault nor against it.
func AnswerUnknown(c run.Cause, values map[string]any, format string, args ...any) (Reading, Answer, error) {
	var f Findings
	f.Unknown(c, format, args...)
	return f.Answer(values, "the measurement is inconclusive")
}

// AnswerTooShort returns the inconclusive results of a meter whose fault was too short to measure. minDuration is how
// long the fault must last to be verified.
func AnswerTooShort(minDuration time.Duration, format string, args ...any) (Reading, Answer, error) {
	var f Findings
	f.TooFewSamples(minDuration, format, args...)
	return f.Answer(nil, "too short to measure")
}

// EstimateSamplingTime extrapolates how long a probe must run to collect want samples, given that it collected have
// samples in the time elapsed. It adds 50 %, since sample rates vary.
func EstimateSamplingTime(elapsed time.Duration, have, want float64) time.Duration {
	return time.Duration(1.5 * float64(max(elapsed, time.Second/2)) * max(want/max(have, 1), 1))
}
