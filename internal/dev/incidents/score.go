package incidents

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"brownout/internal/run"
)

// highConfidence is the confidence from which a wrong answer counts as sure.
const highConfidence = 0.8

// A Score counts the incidents by the outcome of their diagnosis.
type Score struct {
	Incidents      int // incidents that were diagnosed
	Right          int // incidents whose first suspect has a true cause's culprit and node
	SureAndWrong   int // incidents whose first suspect is wrong and has a high confidence
	Functions      int // causes for which a function of the application is expected
	FunctionsNamed int // those of the Functions whose suspect names an expected function
	Pairs          int // incidents with two causes
	PairsNamed     int // those of the Pairs in which both causes are suspects
}

// String returns the totals, one on each line.
func (s Score) String() string {
	return fmt.Sprintf("cause and node right: %d of %d\n", s.Right, s.Incidents) +
		fmt.Sprintf("wrong with confidence ≥ %.1f: %d of %d\n", highConfidence, s.SureAndWrong, s.Incidents) +
		fmt.Sprintf("application's function named: %d of %d\n", s.FunctionsNamed, s.Functions) +
		fmt.Sprintf("both of two causes named: %d of %d\n", s.PairsNamed, s.Pairs)
}

// add counts the diagnosis of one incident, and reports whether its first suspect is right.
func (s *Score) add(truth incident, suspects []run.Suspect) bool {
	s.Incidents++
	right := false
	causesNamed := 0
	for _, c := range truth.Causes {
		index := slices.IndexFunc(suspects, c.matches)
		if index == 0 {
			right = true
		}
		if index >= 0 {
			causesNamed++
		}
		if len(c.Functions) > 0 {
			s.Functions++
		}
		if slices.ContainsFunc(suspects, c.matchesWithFunction) {
			s.FunctionsNamed++
		}
	}
	if len(truth.Causes) > 1 {
		s.Pairs++
		if causesNamed == len(truth.Causes) {
			s.PairsNamed++
		}
	}
	if right {
		s.Right++
	} else if len(suspects) > 0 && suspects[0].Confidence >= highConfidence {
		s.SureAndWrong++
	}
	return right
}

func (c cause) matches(suspect run.Suspect) bool {
	return slices.Contains(c.Answers, suspect.Culprit+"@"+suspect.Node) ||
		slices.Contains(c.Answers, suspect.Culprit+"@"+suspect.Role)
}

func (c cause) matchesWithFunction(suspect run.Suspect) bool {
	named := strings.Join(functionsOf(suspect), " ")
	return c.matches(suspect) &&
		slices.ContainsFunc(c.Functions, func(function string) bool { return strings.Contains(named, function) })
}

// functionsOf returns the application's functions that a suspect's signals name.
func functionsOf(suspect run.Suspect) []string {
	var functions []string
	for _, signal := range suspect.Signals {
		if signal.Place != nil && signal.Place.Function != "" {
			functions = append(functions, signal.Place.Function)
		}
	}
	return functions
}

// worstSlowdown returns the slowdown that overlaps most with the bottleneck's window, which the diagnosis places in the
// worst slowdown. If none overlaps, it returns the longest. Without any slowdown, the result has no suspects.
func worstSlowdown(d run.Diagnosis) run.SlowTime {
	if len(d.Slow) == 0 {
		return run.SlowTime{Text: d.Text}
	}
	overlap := func(slow run.SlowTime) int64 {
		if d.Bottleneck == nil {
			return 0
		}
		return max(0, min(slow.End, d.Bottleneck.End)-max(slow.Start, d.Bottleneck.Start))
	}
	return slices.MaxFunc(d.Slow, func(a, b run.SlowTime) int {
		return cmp.Or(cmp.Compare(overlap(a), overlap(b)), cmp.Compare(a.End-a.Start, b.End-b.Start))
	})
}

// printOutcome prints the diagnosis of one incident above the truth, so that the reader can judge the remedy.
func printOutcome(w io.Writer, truth incident, answer run.SlowTime, right bool) {
	verdict := "WRONG"
	if right {
		verdict = "right"
	}
	fmt.Fprintf(w, "%s  %s: %s\n", verdict, truth.Name, answer.Text)
	for _, s := range answer.Suspects {
		fmt.Fprintf(w, "       named     %s@%s, confidence %.2f; function: %s; remedy: %s\n",
			s.Culprit, s.Node, s.Confidence, joinOrDash(functionsOf(s), ", "), s.Remedy)
	}
	var answers, functions []string
	for _, c := range truth.Causes {
		answers = append(answers, strings.Join(c.Answers, "|"))
		functions = append(functions, c.Functions...)
	}
	fmt.Fprintf(w, "       expected  %s; function: %s; remedy: %s\n",
		strings.Join(answers, " and "), joinOrDash(functions, "|"), truth.Remedy)
}

func joinOrDash(words []string, separator string) string {
	return cmp.Or(strings.Join(words, separator), "-")
}
