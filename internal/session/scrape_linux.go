package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/access"
	"brownout/internal/sys/netns"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/cost"
	"brownout/internal/telemetry/scrape"
)

// scrapeTimeout limits one request to a Prometheus endpoint. JVM exporters can take seconds to respond.
const scrapeTimeout = 5 * time.Second

// A scraper records the metrics of one node's Prometheus endpoint, and reports problems with that endpoint.
type scraper struct {
	s        *session
	node     *cluster.Node
	config   plan.Scrape
	endpoint *scrape.Endpoint
	recorder scrape.Recorder

	hasSucceeded     bool
	firstErr         error // error of the first failed scrape
	maxDroppedSeries int   // the largest number of series that one scrape dropped because of the limit scrape.MaxSeries
}

// newScrapers returns a scraper for each node that has a Prometheus endpoint.
func (s *session) newScrapers() (all []*scraper) {
	// Metrics that an expectation names must be recorded. Treat every word of each expectation as a possible metric
	// name.
	var required []string
	word := regexp.MustCompile(`[a-zA-Z_:][a-zA-Z0-9_:]*`)
	for _, e := range s.Plan.Expect {
		required = append(required, word.FindAllString(e.Text, -1)...)
	}
	groups := s.Plan.Target.NodeGroups()
	for _, n := range s.cluster.Boxes() {
		i := slices.IndexFunc(groups, func(g plan.Group) bool { return g.Name == n.GroupName() })
		if i < 0 || s.Plan.Target.ScrapeOf(groups[i]) == nil {
			continue
		}
		c := *s.Plan.Target.ScrapeOf(groups[i])
		dial := n.Access().DialAny(func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialInsideNode(ctx, n, c.Port)
		})
		endpoint := scrape.NewEndpoint("http://"+n.Addr(c.Port)+c.Path, func(ctx context.Context) (net.Conn, error) {
			return dial(ctx, "tcp", n.Addr(c.Port))
		})
		endpoint.Access = n.Access()
		all = append(all, &scraper{
			s: s, node: n, config: c, endpoint: endpoint,
			recorder: scrape.Recorder{Keep: c.Keep, Required: required},
		})
	}
	return all
}

// dialInsideNode connects to a node's port from inside the node's namespace, where no network fault applies. It tries
// the node's address and then the loopback addresses.
func dialInsideNode(ctx context.Context, n *cluster.Node, port int) (conn net.Conn, err error) {
	for _, addr := range []netip.Addr{n.IP4(), netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()} {
		conn, err = netns.Dial(ctx, n.NetNS(), "tcp", netip.AddrPortFrom(addr, uint16(port)).String())
		if err == nil || ctx.Err() != nil {
			return conn, err
		}
	}
	return nil, syscall.ECONNREFUSED
}

func (c *scraper) telemetrySource() telemetry.Source {
	ticks := cmp.Or(c.config.Every,
		plan.DefaultScrapeInterval).Round(telemetry.DefaultInterval) / telemetry.DefaultInterval
	return telemetry.Source{
		Node: c.node.Name(), Name: run.PrometheusSource, MayBlock: true, ReadTimeout: scrapeTimeout,
		SkipTicks: max(int(ticks)-1, 0), Read: c.read,
	}
}

func (c *scraper) read(ctx context.Context) (values map[string]float64, err error) {
	if c.node.Serves() && !c.node.IsMember() {
		return nil, nil
	}
	text, err := c.endpoint.Get(ctx)
	if err == nil {
		cost.Telemetry.Do(func() { values, err = c.recorder.Sample(text) })
	}
	switch {
	case err == nil:
		c.hasSucceeded = true
		c.maxDroppedSeries = max(c.maxDroppedSeries, c.recorder.DroppedSeries)
		return values, nil
	case errors.Is(ctx.Err(), context.Canceled): // the run has ended
		return nil, nil
	case ctx.Err() != nil:
		err = fmt.Errorf("no response within %v", scrapeTimeout)
	}
	if c.firstErr == nil {
		c.firstErr = err
		c.s.emitNote("metrics    %s: scrape of %s failed: %v", c.node.Name(), c.config.Endpoint(), err)
	}
	return map[string]float64{run.ScrapeUp: 0}, nil
}

// describeProblem describes why the node's metrics are missing or incomplete, or returns "" if they are complete.
func (c *scraper) describeProblem() string {
	switch {
	case !c.hasSucceeded && access.IsRefused(c.firstErr):
		return fmt.Sprintf("every scrape of %s failed: %v", c.config.Endpoint(), c.firstErr)
	case !c.hasSucceeded && c.firstErr != nil:
		return fmt.Sprintf("every scrape of %s failed (%v); check the port and the path of metrics",
			c.config.Endpoint(), c.firstErr)
	case c.maxDroppedSeries > 0:
		return fmt.Sprintf("%s has more than %d series, and the largest metrics were not recorded; "+
			"select metrics with keep", c.config.Endpoint(), scrape.MaxSeries)
	case c.hasSucceeded && c.recorder.SeriesCount() == 0:
		return fmt.Sprintf("%s has no series to record; check the path and keep of metrics", c.config.Endpoint())
	}
	return ""
}

// closeScrapers closes the connections and records one warning for each distinct problem.
func (s *session) closeScrapers(all []*scraper) {
	var problems []string
	nodes := map[string]string{}
	for _, c := range all {
		c.endpoint.Close()
		if p := c.describeProblem(); p != "" && nodes[p] == "" {
			problems = append(problems, p)
			nodes[p] = c.node.Name()
		} else if p != "" {
			nodes[p] += ", " + c.node.Name()
		}
	}
	for _, p := range problems {
		s.emitWarning("metrics    on %s: %s", nodes[p], p)
	}
}
