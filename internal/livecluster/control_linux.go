package livecluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"brownout/faults"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/sys/netns"
)

const defaultWaitTimeout = "20s"

// ServeControl serves the control URL until stop is called, which waits for the requests in progress.
//
// The URL is on the loopback device of the clients' network namespace, which neither a node nor another user of the
// host can reach. Its path is a secret too.
func (s *Server) ServeControl(ctx context.Context) (url string, stop func(), err error) {
	l, err := netns.Listen(ctx, s.Cluster.ClientNetNS(), "tcp4", "127.0.0.1:0")
	if err != nil {
		return "", nil, fmt.Errorf("listen for the control URL: %w", err)
	}
	s.lifetime = ctx
	s.controlURL, stop = serveHTTP(ctx, l, s.handleControl, s.Steps.OnRefusal)
	return s.controlURL, stop, nil
}

// handleControl answers the requests that need no privileges.
func (s *Server) handleControl(ctx context.Context, req request) (reply, error) {
	timeout, err := quantity.ParseDuration(cmp.Or(req.Timeout, defaultWaitTimeout))
	if err != nil {
		return reply{}, fmt.Errorf("timeout: %w", err)
	}

	switch req.Verb {
	case "info":
		return reply{Info: new(s.Info(ctx))}, nil
	case "list":
		return reply{Faults: s.activeFaults()}, nil
	case "add":
		if req.Refusal != "" {
			return reply{}, errors.New(req.Refusal)
		}
		id, err := s.addFault(entryText(req.Fault))
		if err != nil || !req.Wait {
			return reply{ID: id}, err
		}
		return s.awaitFault(ctx, id, timeout)
	case "wait":
		return s.awaitFault(ctx, req.ID, timeout)
	case "remove":
		return reply{}, s.Nemesis.Remove(ctx, req.ID)
	case "action":
		return s.runAction(entryText(req.Action))
	}
	return reply{}, fmt.Errorf("unknown verb %q; write one of %s", req.Verb, controlVerbs)
}

// entryText returns an entry of a timeline as YAML. A JSON object is YAML already, once it has no tabs.
func entryText(entry json.RawMessage) string {
	var text string
	if err := json.Unmarshal(entry, &text); err == nil {
		return text
	}

	var compact bytes.Buffer
	_ = json.Compact(&compact, entry) // it fails only if the entry is missing
	return compact.String()
}

func (s *Server) addFault(entry string) (id string, err error) {
	f, err := s.Steps.beginFault(entry)
	if err != nil {
		return "", err
	}

	// The injection continues if the caller is gone, so that the record of the fault is complete.
	id, err = s.Nemesis.Add(s.lifetime, f)
	if id == "" {
		s.Steps.withdraw(f.ID)
	}
	return id, err
}

func (s *Server) awaitFault(ctx context.Context, id string, timeout time.Duration) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	state, err := s.Nemesis.Await(ctx, id)
	if err != nil {
		return reply{}, err
	}
	return verificationReply(state)
}

func (s *Server) runAction(entry string) (reply, error) {
	a, err := s.Steps.beginAction(entry)
	if err != nil {
		return reply{}, err
	}

	// Only an interrupt cancels an action, because half of a restart leaves a node down.
	state, err := s.Nemesis.Act(s.lifetime, a)
	if err != nil {
		s.Steps.withdraw(a.ID)
		return reply{}, err
	}
	return verificationReply(state)
}

// verificationReply returns the state of a fault or action, and an [UnverifiedError] unless it is verified or
// awaits only load.
func verificationReply(state faults.State) (reply, error) {
	rep := reply{ID: state.ID, State: new(newFaultState(state))}
	if state.Bit == run.EffectVerified || state.AwaitsLoad {
		return rep, nil
	}
	why := cmp.Or(state.Why, "it has not been measured yet")
	return rep, UnverifiedError(fmt.Sprintf("%s %s is not verified: %s", state.ID, state.Kind, why))
}

func (s *Server) activeFaults() []FaultState {
	out := []FaultState{}
	for _, state := range s.Nemesis.List() {
		out = append(out, newFaultState(state))
	}
	return out
}

func newFaultState(s faults.State) FaultState {
	return FaultState{
		ID: s.ID, Name: s.Name, Kind: s.Kind, Nodes: s.Nodes, Provider: s.Provider,
		Requested: s.Requested, Measured: s.Measured, Bit: string(s.Bit), Why: s.Why, AwaitsLoad: s.AwaitsLoad,
	}
}
