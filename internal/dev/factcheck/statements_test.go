package factcheck

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"
	"testing"

	"brownout/internal/analysis/judge"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// This file obtains the statements. It is the only one that calls the product.

func judgeRun(t *testing.T, fsys fs.FS) run.Result {
	res, err := judge.Judge(t.Context(), fsys, judge.Options{SkipDiagnosis: func(run.Result) bool { return true }})
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// screenOf returns the short form of a result, without wrapped lines.
func screenOf(t *testing.T, res run.Result) string {
	var screen strings.Builder
	if err := (text.Terminal{Width: 1 << 12}).PrintResult(&screen, res); err != nil {
		t.Fatal(err)
	}
	return screen.String()
}

// countLine matches the lines of a result's screen that count lost writes or failovers.
var countLine = regexp.MustCompile(
	`(?m)^\w* +(\d+ of \d+ (?:acknowledged writes? |outages? of the leader).*|(?:all|\d+) acknowledged by .*)$`)

// statementsOf returns what brownout says about the violation or the failure of a run. A missed expectation has no
// story, and its measurement is not checked here.
func statementsOf(t *testing.T, res run.Result) (all []statement) {
	screen := screenOf(t, res)
	verdict := subjectOfVerdict(res)
	for _, match := range countLine.FindAllStringSubmatch(screen, -1) {
		line := verdict.saying(match[1])
		line.isForeign = line.isForeign && !strings.Contains(line.text, "outage")
		all = append(all, line)
	}

	if res.Story != nil {
		reason := strings.TrimSpace(strings.Split(screen, "\n")[1])
		all = append(all, verdict.saying(reason), verdict.saying(res.Why))
		all = append(all, statementsOfStory(verdict, res.Story)...)
	}

	for _, c := range text.AllViolations(res) {
		if c.Story == nil {
			continue
		}

		subject := subjectOfConflict(res, c)
		all = append(all, subject.saying(c.Text), subject.saying(text.DescribeViolation(c)))
		for _, context := range c.Context {
			all = append(all, statement{text: context})
		}
		if c.Story != res.Story {
			all = append(all, statementsOfStory(subject, c.Story)...)
		}
	}

	if lost := res.Durability.Lost; len(lost) > 0 {
		all = append(all, subjectOfLostWrite(res).saying(text.DescribeLostWrite(lost[0])))
	}
	return all
}

// saying returns a statement about the same subject.
func (st statement) saying(words string) statement {
	st.text = words
	return st
}

func subjectOfVerdict(res run.Result) statement {
	conflicts := text.AllViolations(res)
	if i := slices.IndexFunc(conflicts, func(c run.Conflict) bool { return c.Story == res.Story }); i >= 0 {
		return subjectOfConflict(res, conflicts[i])
	}
	return subjectOfLostWrite(res)
}

func subjectOfLostWrite(res run.Result) (subject statement) {
	for _, write := range res.Durability.Lost {
		subject.lost = append(subject.lost, write.Op)
	}
	if subject.lost == nil {
		return subject
	}

	first := res.Durability.Lost[0]
	subject.key = first.Key
	subject.ops = []int64{first.Op, first.Read}
	subject.missed = first.Op
	subject.isForeign = first.Read == 0
	return subject
}

func subjectOfConflict(res run.Result, c run.Conflict) statement {
	subject := statement{key: c.Key, ops: slices.Clone(c.Ops), lost: subjectOfLostWrite(res).lost}
	subject.isForeign = c.Core == nil
	if c.Overtaken != nil {
		subject.missed = c.Overtaken.Write
	}

	for _, step := range c.Steps {
		subject.ops = append(subject.ops, step.Op)
	}
	for _, line := range c.Core {
		var o op
		_ = json.Unmarshal(line, &o) // Without its id, no statement about the request is true.
		subject.ops = append(subject.ops, o.ID)
	}
	return subject
}

func statementsOfStory(subject statement, story *run.Story) []statement {
	title := story.Title
	if story.Key != "" {
		title += " on " + story.Key
	}
	all := []statement{subject.saying(title), {text: text.AdviseOnStory(story)}}

	for _, note := range story.Notes {
		all = append(all, subject.saying(note))
	}
	for _, step := range slices.Concat(story.Steps, story.MoreLogs) {
		all = append(all, statementsOfRow(subject, step)...)
	}
	return all
}

// faultParameters matches the parameters in the row of a fault.
var faultParameters = regexp.MustCompile(`( until \S+): ([^;(]*)`)

// statementsOfRow returns a row with its first columns in brackets, and a fault's parameters in braces.
func statementsOfRow(subject statement, step run.StoryStep) []statement {
	row := text.NewStoryRow(step)
	columns := fmt.Sprintf("[%s %s] ", row.Time, row.Node)

	switch {
	case step.Log != nil:
		columns = fmt.Sprintf("[%s %s %s:%d] ", row.Time, row.Node, step.Log.File, step.Log.Line)
	case step.Fault != nil:
		row.Text = faultParameters.ReplaceAllString(row.Text, "$1 {$2}")
	case step.Request != nil:
		subject.ops = append([]int64{step.Request.Op}, subject.ops...)
	case step.IsEvidence && subject.isForeign: // The node's state follows the workload's own words.
		step.State = nil
		words := text.NewStoryRow(step).Text
		state := strings.TrimPrefix(row.Text, words)
		return []statement{subject.saying(columns + words), {text: columns + state}}
	}

	subject.isForeign = false
	return []statement{subject.saying(columns + row.Text)}
}
