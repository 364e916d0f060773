package scenarios

import (
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/scenarios/internal/spec"
)

const (
	endpointExample   = ":9100/metrics"
	minScrapeInterval = 100 * time.Millisecond
)

// metricsSpec returns a spec that decodes a Prometheus endpoint, which is written either as a string or as a mapping
// with options.
func metricsSpec(doc string, v **plan.Scrape) *spec.Spec {
	scrape := func() *plan.Scrape {
		if *v == nil {
			*v = &plan.Scrape{}
		}
		return *v
	}
	endpoint := &spec.Scalar{Example: endpointExample, Set: func(t string) (err error) {
		scrape().Port, scrape().Path, err = parseEndpoint(t)
		return err
	}}
	var every time.Duration
	interval := timeoutSpec("how often brownout reads the Prometheus metrics, rounded to 100ms (default 1s)", &every)
	parse := interval.Scalar.Set
	interval.Scalar.Example, interval.Scalar.Set = "1s", func(t string) error {
		err := parse(t)
		scrape().Every = every
		if err == nil && every < minScrapeInterval {
			return &spec.HintedError{Msg: t + " is shorter than the sampling interval", Hint: "write 100ms or more"}
		}
		return err
	}
	keep := spec.StringOrList("the names of the Prometheus metrics to record, in which * stands for any text. By "+
		"default, all are recorded, up to 3000 series for each node", "etcd_disk_*",
		func() *[]string { return &scrape().Keep })
	return &spec.Spec{
		Doc: doc, Scalar: endpoint,
		Fields: []spec.Field{
			spec.Required("endpoint", &spec.Spec{
				Doc:    "the port and path at which each node serves its Prometheus metrics",
				Scalar: endpoint,
			}),
			spec.Optional("interval", interval),
			spec.Optional("keep", keep),
		},
		AfterDecode: func() (string, error) {
			name := regexp.MustCompile(`^[a-zA-Z0-9_:.*]+$`)
			if i := slices.IndexFunc(scrape().Keep, func(s string) bool { return !name.MatchString(s) }); i >= 0 {
				return "keep", &spec.HintedError{
					Msg:  fmt.Sprintf("%q is not a metric name", scrape().Keep[i]),
					Hint: "write a list of names without labels, as in [process_cpu_seconds_total, etcd_disk_*]",
				}
			}
			return "", nil
		},
	}
}

// parseEndpoint parses [http://][HOST]:PORT[/PATH] or PORT[/PATH]. HOST can only name the node itself.
func parseEndpoint(text string) (port int, path string, err error) {
	hint := "write the node's own port and path, as in \"" + endpointExample + "\""
	rest := strings.TrimPrefix(text, "http://")
	if strings.HasPrefix(rest, "https://") {
		return 0, "", &spec.HintedError{Msg: "an endpoint has no scheme: target.tls turns TLS on", Hint: hint}
	}
	address, path, hasPath := strings.Cut(rest, "/")
	path = "/" + path
	if !hasPath {
		path = "/metrics"
	}
	colon := strings.LastIndexByte(address, ':')
	port, err = strconv.Atoi(address[colon+1:])
	if _, bad := url.ParseRequestURI(path); err != nil || port < 1 || port > 65535 || bad != nil {
		return 0, "", &spec.HintedError{Msg: fmt.Sprintf("%q is not a port with a path", text), Hint: hint}
	}
	own := []string{"", "localhost", "127.0.0.1", "0.0.0.0", "[::1]", "{ip}", "{name}"}
	if host := address[:max(colon, 0)]; !slices.Contains(own, host) {
		return 0, "", &spec.HintedError{
			Msg:  fmt.Sprintf("each node is scraped at its own address, not at %s", host),
			Hint: hint,
		}
	}
	return port, path, nil
}
