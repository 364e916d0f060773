package selector

import (
	"regexp"
	"strings"
)

// A Cut is one entry of a list of cut links, such as "leader -> follower 1" or "n1 <-> n2". Each end is one term.
type Cut struct {
	From, To Word
	OneWay   bool // whether the packets from To to From still arrive
}

// Cuts is a list of cut links.
type Cuts []Cut

// arrowPattern matches what stands between the ends of a cut link. A hyphen needs spaces, since names contain hyphens.
var arrowPattern = regexp.MustCompile(`<-*>|<=>|↔|--?>|=>|>|→|<--?|<|←|--|\s-\s|\|`)

// ParseCuts parses a comma-separated list of cut links. [Cuts.Check] validates their ends.
func ParseCuts(text string) (cuts Cuts, err error) {
	for entry := range strings.SplitSeq(text, ",") {
		ends := arrowPattern.Split(entry, -1)
		if len(ends) == 1 { // accept n1-n2, if no hyphen can be part of a name
			ends = strings.Split(entry, "-")
			if len(ends) != 2 || parseWord(ends[0]).Kind == Unknown || parseWord(ends[1]).Kind == Unknown {
				ends = nil
			}
		}
		if len(ends) != 2 || strings.TrimSpace(ends[0]) == "" || strings.TrimSpace(ends[1]) == "" {
			return nil, errorf("%q is not a link between two nodes", strings.TrimSpace(entry)).
				withHint("write A <-> B to cut both directions, or A -> B to drop only the packets from A to B")
		}
		c := Cut{From: parseWord(ends[0]), To: parseWord(ends[1])}
		arrow := arrowPattern.FindString(entry)
		forth, back := strings.ContainsAny(arrow, ">→"), strings.ContainsAny(arrow, "<←")
		c.OneWay = forth != back
		if back && !forth {
			c.From, c.To = c.To, c.From
		}
		cuts = append(cuts, c)
	}
	return cuts, nil
}

func (c Cut) String() string {
	if c.OneWay {
		return c.From.Text + " -> " + c.To.Text
	}
	return c.From.Text + " <-> " + c.To.Text
}

func (c Cuts) String() string {
	var entries []string
	for _, cut := range c {
		entries = append(entries, cut.String())
	}
	return strings.Join(entries, ", ")
}

// Words returns the ends of all links.
func (c Cuts) Words() (out []Word) {
	for _, cut := range c {
		out = append(out, cut.From, cut.To)
	}
	return out
}

// Replace returns the list with each end replaced by the selector that replace returns for it. A selector of several
// terms yields a link for each term.
func (c Cuts) Replace(replace func(term string) string) (out Cuts) {
	for _, cut := range c {
		for _, from := range Parse(replace(cut.From.Text)).Words {
			for _, to := range Parse(replace(cut.To.Text)).Words {
				if from != to || cut.From == cut.To {
					out = append(out, Cut{from, to, cut.OneWay})
				}
			}
		}
	}
	return out
}

// Check validates the ends of the links against a cluster.
func (c Cuts) Check(in Cluster) error {
	for _, cut := range c {
		for _, end := range []Word{cut.From, cut.To} {
			if err := (Selector{end.Text, []Word{end}}).Check(in, Client, Others); err != nil {
				return err
			}
		}
		if cut.From.Name == Others && cut.To.Name == Others {
			return errorf("%s names no node", cut).withHint("others stands for all nodes but the link's other end")
		}
		from, to := cut.From.Canonical(), cut.To.Canonical()
		isSingle := from.Kind == Node || from.Name == Client || from.Name == Leader || from.Name == Follower ||
			len(in.Nodes.Named(from.Text)) == 1
		if from == to && isSingle {
			return errorf("%s has the same node at both ends", cut).
				withHint("name two nodes, such as %s and %s, or follower 1 and follower 2", in.Nodes.Example(0),
					in.Nodes.Example(1))
		}
	}
	return nil
}

// Canonical returns the same term for the synonyms "follower" and "one follower".
func (w Word) Canonical() Word {
	if w.Name == OneFollower {
		return parseWord(strings.TrimPrefix(w.Text, "one "))
	}
	return w
}
