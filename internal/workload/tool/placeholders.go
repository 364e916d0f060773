package tool

import (
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// PlaceholderValues holds the values of the placeholders, such as {leader} and {duration}, that only the commands of
// load tools and checks can use.
type PlaceholderValues struct {
	Leader, LeaderIP string // the leader's name and address
	Port             int
	Left             time.Duration // time until the end of the timeline
}

// durationMarginSeconds is added to {duration}, so that a tool runs past the end of the timeline despite its start-up
// time.
const durationMarginSeconds = 2

var placeholderPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[$%]?\{+[a-z_.]+\}`) })

func (v PlaceholderValues) byPlaceholder() map[string]string {
	port := strconv.Itoa(v.Port)
	return map[string]string{
		"leader": v.LeaderIP, "leader.ip": v.LeaderIP, "leader.name": v.Leader, "leader.port": port,
		"leader.addr": net.JoinHostPort(v.LeaderIP, port), "port": port,
		"duration": strconv.Itoa(int((max(v.Left, 0)+time.Second-1)/time.Second) + durationMarginSeconds),
	}
}

// Expand replaces the placeholders that v has values for, and leaves all others for the target to expand. It doubles
// the braces in curl's %{name} syntax, so that the target does not take it for a placeholder.
func (v PlaceholderValues) Expand(text string) string {
	table := v.byPlaceholder()
	return placeholderPattern().ReplaceAllStringFunc(text, func(m string) string {
		if m[0] == '%' && m[2] != '{' {
			return "%{" + m[1:] + "}"
		}
		if value, ok := table[m[1:len(m)-1]]; ok {
			return value
		}
		return m
	})
}

// Env returns the values as environment variables, for scripts.
func (v PlaceholderValues) Env() (env []string) {
	table := v.byPlaceholder()
	for _, name := range []string{"leader", "port", "duration"} {
		env = append(env, "BROWNOUT_"+strings.ToUpper(name)+"="+table[name])
	}
	return env
}
