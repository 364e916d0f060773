package diagnose

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestUnansweredRequestsAreReportedButDoNotCountAsSlowdown(t *testing.T) {
	d, err := newInspection(Process{Name: "nginx[1]", Unanswered: []UnansweredRequest{
		{Port: 81, Age: 40e9}, {Port: 80, Age: 30e9, Peer: "10.0.0.2:90"}, {Port: 80, Age: 20e9, Peer: "10.0.0.2:90"},
	}}, nil).diagnoseAndCheck(t)
	if err != nil {
		t.Fatal(err)
	}
	const want = "nginx[1]: on port 80, 2 requests have had no reply for up to 30s; 10.0.0.2:90 has not answered"
	if d.Answer != run.AnswerNoSlowdown || len(d.Suspects) > 0 || !strings.HasPrefix(d.Bottleneck.Evidence[0], want) ||
		!strings.HasSuffix(d.Text, "but 3 requests have had no reply for up to 40s") {
		t.Errorf("%s: %s, %+v", d.Answer, d.Text, d.Bottleneck)
	}
}

func TestUnansweredRequestsAreListedFirstIfNoCauseIsFound(t *testing.T) {
	in := &Inspection{Processes: []Process{{Name: "db", Unanswered: []UnansweredRequest{{Port: 80, Age: 5e9, Unread: true}}}}}
	const (
		line = "db: on port 80, 1 request has had no reply for 5s; the server has not read the data"
		but  = ", but 1 request has had no reply for 5s"
	)
	for _, tt := range []struct {
		answer       run.Answer
		wantSuffix   string
		wantEvidence []string
	}{
		{run.AnswerNoSlowdown, but, []string{line, "other"}},
		{run.AnswerSingleCause, "", []string{"other", line}},
	} {
		d := &run.Diagnosis{
			Answer: tt.answer, Text: "a", Bottleneck: &run.Bottleneck{Text: "b", Evidence: []string{"other"}},
		}
		in.reportUnanswered(d)
		assertEqual(t, "text", d.Text, "a"+tt.wantSuffix)
		assertEqual(t, "bottleneck", d.Bottleneck,
			&run.Bottleneck{Text: "b" + tt.wantSuffix, Evidence: tt.wantEvidence})
		if len(d.Missing) != 1 || !strings.HasPrefix(d.Missing[0], "what the requests without a reply wait for") {
			t.Errorf("%s: missing %q, want the reason for the waits", tt.answer, d.Missing)
		}
	}
}

func TestUnansweredRequestsAreGroupedByPortWithTheLargestGroupFirst(t *testing.T) {
	p := Process{Name: "db", Unanswered: []UnansweredRequest{{Port: 81, Age: 9e9}, {Port: 80, Age: 3e9}, {Port: 80, Age: 2e9}}}
	assertEqual(t, "lines", p.unansweredLines(), []string{
		"db: on port 80, 2 requests have had no reply for up to 3s",
		"db: on port 81, 1 request has had no reply for 9s",
	})
}

func TestReportOmitsNoteOnUnansweredRequestsIfThereAreNone(t *testing.T) {
	d := &run.Diagnosis{Answer: run.AnswerNoSlowdown, Bottleneck: &run.Bottleneck{}}
	(&Inspection{Processes: []Process{{Name: "db"}}}).reportUnanswered(d)
	assertEqual(t, "diagnosis", d, &run.Diagnosis{Answer: run.AnswerNoSlowdown, Bottleneck: &run.Bottleneck{}})
}
