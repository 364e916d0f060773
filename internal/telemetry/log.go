package telemetry

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"brownout/internal/run"
	"brownout/internal/run/owner"
)

// A Log writes a file of samples. A full disk is not an error: the file then ends with its last whole
// line, and later lines are discarded.
type Log struct {
	OnFull func(error) // called once when the disk is full; may be nil

	mu            sync.Mutex
	f             *os.File
	buf           []byte // complete lines that are not written yet
	size          int64  // bytes of complete lines in the file
	lastFlush     time.Time
	diskFull      bool
	sampleEncoder jsonSampleEncoder
}

const (
	flushInterval = time.Second
	flushBytes    = 256 << 10
)

// CreateLog creates or truncates the file at path and returns a Log that writes to it.
func CreateLog(path string) (*Log, error) {
	f, err := owner.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0o644)
	if err != nil {
		return nil, fmt.Errorf("create %s: %w", filepath.Base(path), err)
	}
	return &Log{f: f, lastFlush: time.Now()}, nil
}

// Write buffers one sample; the buffer is flushed every second.
func (l *Log) Write(s run.Sample) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.buf = append(l.sampleEncoder.appendSample(l.buf, s), '\n')
	return l.flushIfDue()
}

// WriteStacks is like [Log.Write], but for a stack sample.
func (l *Log) WriteStacks(s run.StackSample) error { return l.writeJSON(s) }

// WriteRequests is like [Log.Write], but for a request sample.
func (l *Log) WriteRequests(s run.RequestSample) error { return l.writeJSON(s) }

func (l *Log) writeJSON(s any) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	buf := bytes.NewBuffer(l.buf)
	lines := json.NewEncoder(buf)
	lines.SetEscapeHTML(false) // keep the < and > in names readable
	if err := lines.Encode(s); err != nil {
		return err
	}
	l.buf = buf.Bytes()
	return l.flushIfDue()
}

// Close flushes and closes the file.
func (l *Log) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(l.flush(), l.f.Close())
}

func (l *Log) flushIfDue() error {
	if len(l.buf) < flushBytes && time.Since(l.lastFlush) < flushInterval {
		return nil
	}
	return l.flush()
}

func (l *Log) flush() error {
	lines := l.buf
	l.buf = l.buf[:0]
	l.lastFlush = time.Now()
	if l.diskFull || len(lines) == 0 {
		return nil
	}
	n, err := l.f.Write(lines)
	l.size += int64(bytes.LastIndexByte(lines[:n], '\n') + 1)
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	l.diskFull = true
	if l.OnFull != nil {
		l.OnFull(err)
	}
	_ = l.f.Truncate(l.size) // if this fails too, readers report the partial line
	return nil
}
