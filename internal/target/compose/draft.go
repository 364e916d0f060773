package compose

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"brownout/internal/plan"
)

// A Draft holds the choices for generating a starter scenario for a compose project.
type Draft struct {
	Spec    Spec
	Roles   []ServiceRole   // the services that need an entry in target.services
	Victims []FaultTarget   // the services to inject faults into; the first is a replica
	Client  string          // the built-in client protocol for the replicas, or "" if there is none
	Front   *HTTPEntryPoint // Front is the project's HTTP entry point. It is nil if no service is known to serve HTTP.
	SQL     bool            // Client is an SQL protocol, so the workload runs transactions
	Supply  []string        // the shell commands that pull or build the missing images
	Notes   []string        // sentences that explain choices to the user
}

// A ServiceRole is the entry of one service in the target.services section of a generated scenario.
type ServiceRole struct {
	Service string
	// Replica marks a service that clients connect to, Job a service that runs once and exits, and LeftOut a service
	// that the scenario does not start.
	Replica, Job, LeftOut bool
	Port                  int
	ReadyPath             string // path of an HTTP readiness probe; may be empty
}

// A FaultTarget is a stateful service that the generated scenario injects faults into.
type FaultTarget struct {
	On       string // selector for the node that gets the faults
	Syncs    bool   // the service is known to fsync files on its node's disk
	Volatile bool   // the service is configured so that a crash loses acknowledged writes
}

// maxFaultTargets limits the number of services that get faults, which keeps the generated timeline short.
const maxFaultTargets = 3

// NewDraft chooses the replicas, the fault targets and the load for a compose project. The project's images may still
// be missing.
func NewDraft(spec Spec, dir string) (Draft, error) {
	p := &project{spec: spec, isDraft: true}
	if !p.resolve(dir) {
		return Draft{}, errors.New(p.errors[0].String())
	}
	sets := p.replicaSets()
	d := Draft{Front: p.findHTTPEntryPoint(sets)}
	// Without an HTTP entry point, only a built-in client can produce a real load, so prefer a store that has one.
	if d.Front == nil {
		i := slices.IndexFunc(sets, func(set []*service) bool {
			return set[0].detectStore().hasKVClient() || set[0].detectStore().speaksSQL() ||
				set[0].detectStore().protocol == "amqp"
		})
		if i > 0 {
			sets = slices.Concat(sets[i:i+1], sets[:i], sets[i+1:])
		}
	}
	if sets == nil {
		replicas := guessReplicas(filterOrAll(p.services, func(s *service) bool { return p.draftPort(s) != 0 }), 0)
		if len(replicas) == 0 || (p.draftPort(replicas[0]) == 0 && p.imageFetchCmds == nil) {
			return Draft{}, fmt.Errorf("no service of %s is a known store or declares a port; "+
				"add expose: [PORT] to the one that clients use", p.files[0].name)
		}
		sets = append(sets, replicas)
	}
	first := sets[0][0]
	// Prefer HTTP to SQL, because an application's own requests reach all of its stores.
	d.SQL = first.detectStore().speaksSQL() && d.Front == nil
	broker := first.detectStore().protocol == "amqp"
	if first.detectStore().hasKVClient() || d.SQL || (broker && d.Front == nil) {
		d.Client = first.detectStore().protocol
	}
	isFront := func(s *service) bool { return d.Front == nil || s.group == d.Front.Group }
	if first.detectStore() == minio && slices.ContainsFunc(sets[0], isFront) {
		d.Client = plan.S3Client
		d.Front = nil
	} else if first.detectStore() == minio {
		p.addNote("To check the objects of %s instead, write target.client: s3, and remove workload.kind, "+
			"endpoints and requests.", first.Name)
	}
	if d.Client != "" || d.Front == nil { // The load reaches only one store, so inject faults only into that store.
		sets = sets[:1]
	}
	for _, set := range sets[:min(len(sets), maxFaultTargets)] {
		d.Victims = append(d.Victims, p.newFaultTarget(set[0]))
	}
	if d.Client == "etcd" || (d.SQL && countNodes(sets[0]) > 1) {
		d.Victims[0].On = "leader"
	}
	d.Roles = p.draftRoles(sets, d.Front)
	if d.SQL || d.Client == "amqp" || d.Client == plan.S3Client {
		p.addNote("Clients log in with the account in the environment of %s, which is read at each run.", first.Name)
	} else if first.detectStore().speaksSQL() {
		p.addNote("To check the transactions of %s instead, write target.client: %s and workload: {kind: txn}.",
			first.Name, first.detectStore().protocol)
	} else if broker {
		p.addNote("To check the queues of %s instead, write target.client: amqp and workload: {kind: queue}.",
			first.Name)
	}
	if d.Client == "redis" && p.redisPassword(first) != "" {
		p.addNote("Clients log in with the password of %s, which is read at each run.", first.Name)
	}
	if d.Client == "redis" && p.serviceSetting(first, "port") == "0" {
		p.addNote("%s accepts only TLS: add target.tls.", first.Name)
	}
	d.Spec = p.spec
	d.Supply = p.imageFetchCmds
	d.Notes = p.notes
	return d, nil
}

// addNote adds an explanation for the user to the notes of a draft.
func (p *project) addNote(format string, a ...any) {
	p.notes = append(p.notes, fmt.Sprintf(format, a...))
}

func (st store) hasKVClient() bool { return st.protocol == "redis" || st.protocol == "etcd" }

func (st store) speaksSQL() bool { return plan.ProtocolOf(st.protocol).SQL }

// replicaSets groups the services into replica sets, in the order of [knownStores] and each with its primary first. Two
// services of the same kind, such as a cache and a queue, form separate sets unless their configuration connects them.
func (p *project) replicaSets() (sets [][]*service) {
	byStore := map[store][]*service{}
	for _, s := range p.services {
		st := s.detectStore()
		byStore[st] = append(byStore[st], s)
	}
	for _, st := range knownStores {
		for rest := byStore[st]; len(rest) > 0; {
			set := []*service{filterOrAll(rest, func(s *service) bool { return p.primaryOf(s) == "" })[0]}
			for i := 0; i < len(set); i++ {
				for _, s := range rest {
					if !slices.Contains(set, s) && (p.isInSameStore(s, set[i]) || p.isInSameStore(set[i], s)) {
						set = append(set, s)
					}
				}
			}
			rest = slices.DeleteFunc(rest, func(s *service) bool { return slices.Contains(set, s) })
			sets = append(sets, set)
		}
	}
	return sets
}

// primaryOf returns the host that a Redis service replicates from, or "" if there is none.
func (p *project) primaryOf(s *service) string {
	host, _, _ := strings.Cut(p.serviceSetting(s, "replicaof|slaveof"), " ")
	return cmp.Or(host, s.env["REDIS_MASTER_HOST"], s.env["VALKEY_PRIMARY_HOST"])
}

// isInSameStore reports whether s is configured as a member of the same store as o.
func (p *project) isInSameStore(s, o *service) bool {
	if s.detectStore().protocol != "redis" {
		const number = "-_0123456789"
		return p.refersTo(s, o) || strings.TrimRight(s.Name, number) == strings.TrimRight(o.Name, number)
	}
	sharded := func(s *service) bool {
		return p.serviceSetting(s, "cluster-enabled") == "yes" || s.env["REDIS_NODES"] != ""
	}
	return (sharded(s) && sharded(o)) || slices.Contains(o.hostNames(), p.primaryOf(s))
}

// refersTo reports whether the settings or variables of s contain a host name or an address of o.
func (p *project) refersTo(s, o *service) bool {
	text := p.settingsText(s) + " " + strings.Join(slices.Collect(maps.Values(s.env)), " ")
	names := o.hostNames()
	return slices.ContainsFunc(regexp.MustCompile(`[\w.-]+`).FindAllString(text, -1), func(word string) bool {
		return slices.Contains(names, word)
	})
}

// hostNames returns the names and addresses by which other services reach s.
func (s *service) hostNames() []string {
	names := append([]string{s.Name}, s.container.Aliases...)
	for _, node := range s.container.Instances {
		names = append(names, cmp.Or(node.Name, s.Name))
		for _, a := range node.Addresses {
			names = append(names, a.Addr().String())
		}
	}
	return names
}

func (p *project) newFaultTarget(s *service) FaultTarget {
	v := FaultTarget{On: s.group}
	if s.nodeCount > 1 {
		v.On += "-1"
	}
	ownDisk := HasDisk(&s.container) && !slices.ContainsFunc(s.container.Mounts, func(m plan.Mount) bool {
		return (m.Shared || m.Kind == plan.MountShared) && !m.ReadOnly && !m.IsFile && m.Subpath == ""
	})
	if st := s.detectStore(); st.protocol == "redis" {
		v.Volatile = p.serviceSetting(s, "appendonly") != "yes"
		v.Syncs = ownDisk && !v.Volatile && p.serviceSetting(s, "appendfsync") != "no"
	} else {
		v.Syncs = ownDisk && st.port != 0
	}
	return v
}

// draftPort returns the port on which clients reach a service, or 0 if it is unknown.
func (p *project) draftPort(s *service) int {
	if st := s.detectStore(); st.port != 0 {
		return cmp.Or(p.configuredPort(s), st.port)
	}
	return cmp.Or(p.httpPort(s), s.clientPort(0))
}

// draftRoles returns the entries of target.services for a generated scenario. sets holds the replica sets that the
// scenario uses, and front is the HTTP entry point or nil.
func (p *project) draftRoles(sets [][]*service, front *HTTPEntryPoint) (roles []ServiceRole) {
	for _, s := range p.services {
		r := ServiceRole{Service: s.Name, Replica: slices.Contains(sets[0], s)}
		switch {
		case slices.Contains(slices.Concat(sets...), s):
			r.Port = p.draftPort(s)
		case front != nil && front.Group == s.group:
			// The load uses a built-in client, so it does not use the HTTP entry point.
			if sets[0][0].detectStore().hasKVClient() {
				continue
			}
			r.Port = front.Port
			if s.healthCommand == nil { // Probe with HTTP, because a proxy listens before the application behind it does.
				r.ReadyPath = front.Path
			}
		case p.isTestRunner(s):
			r.LeftOut = true
			p.addNote("%s is left out, because it runs tests, which the faults would fail.", s.Name)
		case strings.Contains(strings.Join(s.argv, " "), "--cluster create") && !s.isIdleContainer() &&
			s.container.Restart != "always":
			r.Job = true
		default:
			continue
		}
		roles = append(roles, r)
	}
	return roles
}

var testRunnerWords = strings.Fields("test tests tester sut pytest unittest jest mocha rspec phpunit cypress playwright")

// isTestRunner reports whether a service is a test runner that no other service needs.
func (p *project) isTestRunner(s *service) bool {
	needed := slices.ContainsFunc(p.services, func(o *service) bool { _, ok := o.DependsOn[s.Name]; return ok })
	runner := slices.ContainsFunc(s.Command[:min(len(s.Command), 3)], func(w string) bool {
		return slices.Contains(testRunnerWords, w)
	})
	serves := len(s.Ports)+len(s.Expose) > 0 || s.detectStore().port != 0
	return !needed && !serves && !s.isJob && (runner || containsAnyWord(testRunnerWords, s.Name))
}
