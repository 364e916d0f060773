package diagnose

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestUnansweredRequestsAreReportedButNotBlamed(t *testing.T) {
	d, err := newInspection(Process{Name: "nginx[1]", Unanswered: []Unanswered{
		{Port: 81, Age: 40e9}, {Port: 80, Age: 30e9, Peer: "10.0.0.2:90"}, {Port: 80, Age: 20e9, Peer: "10.0.0.2:90"},
	}}, nil).Diagnose()
	if err != nil {
		t.Fatal(err)
	}
	const want = "nginx[1]: on port 80, 2 requests have had no reply for up to 30s; 10.0.0.2:90 has not answered"
	if d.Answer != run.None || len(d.Suspects) > 0 || !strings.HasPrefix(d.Bottleneck.Evidence[0], want) ||
		!strings.HasSuffix(d.Text, "but 3 requests have had no reply for up to 40s") {
		t.Errorf("%s: %s, %+v", d.Answer, d.Text, d.Bottleneck)
	}
}
