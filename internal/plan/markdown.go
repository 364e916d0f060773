package plan

import (
	"fmt"
	"io"
	"strings"
)

// Markdown writes the reference of all faults, docs/reference/faults.md.
func Markdown(w io.Writer) error {
	var b strings.Builder
	b.WriteString(`# Faults

<!-- Written by go test ./internal/plan -update; change internal/plan/kinds_*.go instead. -->

Every fault is requested *and* measured. The probe never uses the mechanism that
causes the fault, and compares with a reading taken just before. The run is
inconclusive if the probe does not measure the fault as requested, or still measures
the fault after it was healed.

In a scenario a fault is one entry of ` + "`timeline.faults`" + `: ` + "`at`" + ` (from the end of the
baseline), ` + "`for`" + `, and the kind with its words:

    - {at: 0s, for: 8s, disk.delay: {on: one follower, op: fsync, add: 20ms}}

By hand, on a cluster that ` + "`brownout up`" + ` started, use the same words:

    brownout fault add disk.delay on=leader op=fsync add=20ms

Selectors: ` + "`n3`, `n1,n2`, `leader`, `follower`, `one follower`, `followers`, `all but leader`,\n`minority`, `majority`, `all`, `client`, and `cache` where the target has a `downstream`" + `.
If the target has several shards, a role is that of shard 0 unless it names another, as in
` + "`leader of shard 1`" + `, or ` + "`followers of key k7`" + ` for the shard of that key.
Selectors are resolved when the fault begins; ` + "`follow: role`" + `
moves the fault with the role. A fault with ` + "`every`" + ` keeps its interval when it moves.
` + "`provider`" + ` pins a mechanism; ` + "`brownout doctor`" + ` lists them.
Faults on the same link or node add up: delays add, the lowest rate or quota wins,
a cut beats all. Faults on a link act on each packet in a fixed order, whichever began first:
partition, loss, duplication, the rate's queue, delay with jitter, overtaking, damage.
Each of several faults on a link is measured separately: the known effect of the others is subtracted.
A fault that cannot be told from the others, as a small loss beside a large one or any fault behind
a cut, is not measured; the run is then inconclusive and says why.
Two faults of one kind that begin on one node at the same instant, as two clock.skew, cpu.steal or
disk.rate, cannot be told apart either: each probe sees the effect of both. Let one begin some seconds
after the other.
Healing one of several faults leaves exactly the others. Faults that a node's program causes itself
(in its locks, codec, clock or garbage collector) are set again after another fault has restarted the node.
When a delay is healed, packets still held back are sent at once, in order; packets queued for a rate
limit leave at the new rate. A packet sent while its link is taken off the wire, for some 0.1 ms,
may be overtaken by the next.

Without a ` + "`profile`" + ` a fault has its full dose from its start to its end. With one, its
severity changes over time. The dose is measured while the severity is highest, and each change is recorded as an event:

    - {at: 0s, for: 20s, profile: {ramp: 5s}, net.delay: {from: leader, to: followers, add: 20ms}}

| profile | severity |
|---|---|
| ` + "`{ramp: 5s}`" + ` | rises from nothing to the full dose in this time, and stays there |
| ` + "`{step: 4, every: 2s}`" + ` | rises to the full dose in equal steps |
| ` + "`{sine: 4s}`" + ` | goes from nothing to the full dose and back, once in this time |
| ` + "`{flap: 2s, duty: 50%}`" + ` | the full dose for this share of each period, nothing for the rest; the probe checks both |
| ` + "`{trace: \"0s 10%, 2s 100%, 4s 0%\"}`" + ` | a recorded course |

Half the severity halves a parameter marked ↑ below, as a delay, and doubles one marked ↓, as a limit.
Faults without such a parameter accept only ` + "`flap`" + ` and traces of 0% and 100%. By hand:
` + "`profile.flap=2s`" + `.
`)
	b.WriteString(strings.ReplaceAll(traceDoc, "'", "`"))
	for _, k := range Kinds {
		fmt.Fprintf(&b, "\n## %s\n\n%s.\n\n", k.Name, upper(k.Doc))
		fmt.Fprintf(&b, "- **Mechanism**: %s.\n- **Providers**: `%s`.\n- **Probe**: %s.\n", k.Mechanism, strings.Join(Providers[k.Name], "`, `"), k.Probe)
		if k.Met != "" {
			fmt.Fprintf(&b, "- **Has an effect only if** %s.\n", k.Met)
		}
		for _, name := range Providers[k.Name] {
			for _, l := range limitations[k.Name][name] {
				fmt.Fprintf(&b, "- **Not by `%s`** (`%s`): %s; %s.\n", name, l.Param, l.Why, l.Cure)
			}
		}
		if k.Instant {
			b.WriteString("- `for` is not needed: the fault ends by itself.\n")
		}
		b.WriteString("\n| parameter | | default | bounds | meaning |\n|---|---|---|---|---|\n")
		switch k.Where {
		case OnNodes:
			b.WriteString("| `on` | selector, required | | | which nodes |\n")
		case Cut:
			b.WriteString("| `split` | groups | | | `\"n1 \\| n2,n3\"`: no packet passes between the groups; a node in no group keeps all its links; in place of from and to |\n")
			fallthrough
		default:
			b.WriteString("| `from`, `to` | selectors | | | directed links; `from: every pair` means all links |\n")
			b.WriteString("| `plane` | word | peer | peer, client, both | links between nodes (peer), links with clients, or both |\n")
		}
		for _, p := range k.Params {
			mark := map[Worse]string{Higher: " ↑", Lower: " ↓"}[p.Worse]
			fmt.Fprintf(&b, "| `%s`%s | %s | %s | %s | %s |\n", p.Name, mark, p.kind(), p.Default, p.bounds(), p.Doc)
		}
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (p Param) kind() string {
	if p.Required {
		return string(p.Type) + ", required"
	}
	return string(p.Type)
}

func (p Param) bounds() string {
	switch {
	case p.Words != nil:
		return strings.Join(p.Words, ", ")
	case p.Type == Durations:
		return "longest delay " + p.Min + " … " + p.Max
	case p.Min != "" && p.Max != "":
		return p.Min + " … " + p.Max
	case p.Max != "":
		return "≤ " + p.Max
	}
	return ""
}

func upper(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

// traceDoc has ' in place of backquotes.
const traceDoc = `
### Recorded delays

'disk.delay' and 'net.delay' replay up to 10000 delays from a file, whose path counts from the directory of the scenario:

    - {at: 0s, for: 8s, disk.delay: {on: leader, trace: "@volume_clat.1.log"}}
    - {at: 0s, for: 8s, net.delay: {from: leader, to: followers, trace: "@link.csv", column: 2, unit: ms}}

| file | what is read |
|---|---|
| a list | one delay on each line ('5ms', '2 ms'), or all on one line; bare numbers need 'unit' |
| a table with commas, semicolons, tabs or spaces | the column that 'column' names, or the only one whose header has a word such as latency, delay, rtt or duration. The unit may end the header: 'latency (ms)', 'lat_us' |
| a latency log of fio ('--write_lat_log') | column 2 in nanoseconds, reads and writes alike; for fio 2 write 'unit: us'. The name of the file must have lat, clat or slat in it, since the other logs of fio look the same |
| the output of ping | the time of each reply; lost and duplicate replies are left out. These are round trips: delay one direction only, or a round trip takes twice as long |

Empty lines, comments after '#' and titles above a table are skipped. The file may be UTF-8, UTF-16 or Latin-1.
A file that can be read in two ways is refused with its line and the parameter to add: two columns without a header need
'column', and numbers such as 1,234 need 'decimal'. The bounds of 'trace' apply to its longest delay; the others may be as
short as 0s. The plan holds the delays, so it does not depend on the file. Output shows the name, count and range of a trace.
`
