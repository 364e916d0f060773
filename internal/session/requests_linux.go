package session

import (
	"context"
	"errors"

	"brownout/internal/observe"
	"brownout/internal/run"
	"brownout/internal/telemetry/requests"
	"brownout/internal/testbed"
)

// openTracer prepares request tracing. If the host does not support it, the run continues without the requests file.
func (s *session) openTracer() {
	var err error
	if s.tracer, err = requests.Open(); err != nil {
		s.emitNote("requests   not traced: %v", err)
	}
}

// traceRequests writes request samples until ctx ends.
func (s *session) traceRequests(ctx context.Context) error {
	if s.tracer == nil {
		return nil
	}
	log, err := s.createSampleLog(run.RequestsFile)
	if err != nil {
		return err
	}
	err = observe.TraceRequests(ctx, s.clock, testbed.MonitoredSubjects(s.cluster), s.tracer, log.WriteRequests)
	return errors.Join(err, log.Close(), s.tracer.Close())
}
