package workload

import (
	"testing"

	"brownout/internal/history"
)

func TestCanariesFollowALoadThatOvertakesThemDuringAnOutage(t *testing.T) {
	const sentAt, minLead = 100, 10
	outage := AuditNotice{ReplicaOutage: true}

	for _, tt := range []struct {
		name           string
		before, after  AuditNotice
		isAcknowledged bool
		writeCall      int64
		want           string
	}{
		{"overtaken", outage, outage, false, sentAt + minLead, "n2"},
		{"overtaken only just", outage, outage, false, sentAt + minLead - 1, ""},
		{"acknowledged", outage, outage, true, sentAt + minLead, ""},
		{"no outage", AuditNotice{}, outage, false, sentAt + minLead, ""},
		{"the outage ends", outage, AuditNotice{}, false, sentAt + minLead, ""},
		{"the new leader is known", outage, AuditNotice{ReplicaOutage: true, Failover: true}, false, sentAt + minLead, ""},
	} {
		var d canaryDetour
		d.handleNotice(tt.before)
		d.begin(sentAt)
		if tt.isAcknowledged {
			d.noteAcknowledgedCanary()
		}
		d.noteLoadWrite(&history.Op{Node: "n2", Call: tt.writeCall}, minLead)
		d.handleNotice(tt.after)

		if got := d.begin(2 * sentAt); got != tt.want {
			t.Errorf("%s: the next canary goes to %q, want %q", tt.name, got, tt.want)
		}
	}
}
