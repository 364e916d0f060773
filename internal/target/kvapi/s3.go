package kvapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
)

const (
	defaultBucket = "brownout"
	defaultRegion = "us-east-1"

	// lostBucketDelay is how long a store must deny that the bucket exists before a client creates it again. A node
	// that has just started may not know the bucket yet, and a second bucket of the same name could hide the first.
	lostBucketDelay = 2 * time.Second
)

// An s3 is the dialect of Amazon S3 and of compatible stores. It names the bucket in the path, and takes its
// credentials only from target.auth.
type s3 struct {
	transport      *transport
	bucket, region string
	signer         *sigv4.Signer
	// bucketMissingSince is the time of the first NoSuchBucket since the last response that showed the bucket.
	bucketMissingSince time.Time
}

// An s3Error is an error response.
type s3Error struct {
	status        int
	Code, Message string
	Region        string // the region that the store expects, if the request had another
}

func (e *s3Error) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("HTTP %d %s: %.150s", e.status, e.Code, e.Message), ": ")
}

func newS3(api plan.S3API, t *transport) *s3 {
	signer := sigv4.New(func(o *v4.SignerOptions) {
		o.DisableDoublePathEscape = true
		o.AddPayloadHashHeader = true
	})
	return &s3{
		transport: t, bucket: cmp.Or(api.Bucket, defaultBucket), region: cmp.Or(api.Region, defaultRegion),
		signer: signer,
	}
}

func (*s3) needsVersion(name stepName) bool { return name == stepCAS }

// send never treats a missing bucket as an absent key. If the store has lost the bucket, send creates it again, and
// later reads reveal the lost writes.
func (d *s3) send(ctx context.Context, to destination, s step) result {
	r := d.sendOnce(ctx, to, s)
	switch {
	case r.class == classOK, r.class == classAbsent, r.class == classConflict:
		d.bucketMissingSince = time.Time{}
	case errorCode(r) != "NoSuchBucket":
	case d.bucketMissingSince.IsZero():
		d.bucketMissingSince = time.Now()
	case time.Since(d.bucketMissingSince) >= lostBucketDelay:
		d.bucketMissingSince = time.Time{}
		d.sendOnce(ctx, to, step{name: stepSetup}) // If this fails, the next requests find the bucket missing again.
	}
	return r
}

// sendOnce sends the request of a step. The step setup creates the bucket.
func (d *s3) sendOnce(ctx context.Context, to destination, s step) result {
	req, err := d.newRequest(to.addr, s)
	if err != nil {
		return result{class: classRejected, err: err}
	}
	resp, failed := d.transport.exchange(ctx, to, req)
	if resp == nil {
		return failed
	}
	r := classifyS3(s, resp)
	r.status = resp.status
	return r
}

// newRequest returns the request of a step. It is signed unless the target has no login. Its host is the node's
// address, because S3 stores reject some host names, or take them for the name of a bucket.
func (d *s3) newRequest(addr string, s step) (*http.Request, error) {
	method := http.MethodPut
	path := "/" + d.bucket + "/" + escapeURL(s.key)
	body := s.value
	switch s.name {
	case stepGet:
		method = http.MethodGet
	case stepDelete:
		method = http.MethodDelete
	case stepSetup:
		path = "/" + d.bucket
		if d.region != defaultRegion {
			body = `<CreateBucketConfiguration xmlns="http://s3.amazonaws.com/doc/2006-03-01/"><LocationConstraint>` +
				d.region + "</LocationConstraint></CreateBucketConfiguration>"
		}
	}
	req, err := http.NewRequest(method, "http://"+addr+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	switch s.name {
	case stepCAS:
		req.Header.Set("If-Match", s.version)
	case stepCreate:
		req.Header.Set("If-None-Match", "*")
	}
	login := d.transport.access.Login()
	if login.User == "" {
		return req, nil
	}
	hash := sha256.Sum256([]byte(body))
	return req, d.signer.SignRequest(&sigv4.SignRequestInput{
		Request: req, PayloadHash: hash[:], Service: "s3", Region: d.region,
		Credentials: credentials.Credentials{AccessKeyID: login.User, SecretAccessKey: login.Password},
	})
}

// classifyS3 interprets the response to a step.
func classifyS3(s step, resp *response) result {
	if resp.status == http.StatusOK || (s.name != stepGet && isWriteSuccess(resp.status)) {
		r := result{class: classOK, value: string(resp.body), version: resp.header.Get("ETag")}
		if s.wantsVersion && r.version == "" {
			return result{err: fmt.Errorf("%w: the reply to get has no ETag", history.ErrUnreadable)}
		}
		return r
	}
	e := &s3Error{status: resp.status}
	r := result{err: fmt.Errorf("%s: %s", s.name, resp.describe())}
	if xml.Unmarshal(resp.body, e) == nil && e.Code != "" {
		r.err = fmt.Errorf("%s: %w", s.name, e)
	}
	isConditional := s.name == stepCAS || s.name == stepCreate
	switch {
	// A proxy without a backend may also reply 404, but with a text of its own.
	case resp.status == http.StatusNotFound && (e.Code == "NoSuchKey" || len(resp.body) == 0):
		if s.name == stepGet || s.name == stepDelete || s.name == stepCAS {
			r.class = classAbsent
		}
	case isConditional && (resp.status == http.StatusPreconditionFailed || e.Code == "ConditionalRequestConflict"):
		r.class = classConflict
	}
	return r
}

func isWriteSuccess(status int) bool {
	return status == http.StatusCreated || status == http.StatusNoContent
}

// errorCode returns the S3 error code of a result, or "" if it has none.
func errorCode(r result) string {
	if e, ok := errors.AsType[*s3Error](r.err); ok {
		return e.Code
	}
	return ""
}

// refusal returns an [access.RefusedError] if a result shows that the store refuses the scenario's login or region.
func (d *s3) refusal(addr string, r result) error {
	e, ok := errors.AsType[*s3Error](r.err)
	switch {
	case !ok:
		return nil
	case e.Code == "AuthorizationHeaderMalformed", e.Code == "InvalidRegion", e.Code == "InvalidLocationConstraint":
		return &access.RefusedError{
			What:   fmt.Sprintf("%s refused the region %s (%v)", addr, d.region, e),
			Remedy: "write client: {s3: {region: " + cmp.Or(e.Region, "NAME") + "}}",
		}
	case e.Code == "InvalidAccessKeyId", e.Code == "SignatureDoesNotMatch":
		return d.transport.access.LoginRefused(addr, e.Error())
	case e.status != http.StatusForbidden:
		return nil
	}
	return &access.RefusedError{
		What: fmt.Sprintf("%s denied a request (%v)", addr, e),
		Remedy: "write target.auth: {user: ACCESS_KEY, password: SECRET_KEY}, with a key that may create and " +
			"write the bucket " + d.bucket,
	}
}

// prepare creates the bucket unless it exists, and tests conditional writes if the load needs them.
func (d *s3) prepare(ctx context.Context, to destination, usesCAS bool) error {
	r := d.sendOnce(ctx, to, step{name: stepGet, key: probeKey})
	if r.status != 0 && errorCode(r) != "NoSuchKey" && r.class != classOK {
		created := d.sendOnce(ctx, to, step{name: stepSetup})
		if created.class != classOK && !strings.HasPrefix(errorCode(created), "BucketAlready") {
			return cmp.Or(d.refusal(to.addr, created), created.err)
		}
		r = d.sendOnce(ctx, to, step{name: stepGet, key: probeKey})
	}
	if !r.isRead() {
		return cmp.Or(d.refusal(to.addr, r), r.err)
	}
	if usesCAS {
		return d.testConditionalWrites(ctx, to)
	}
	return nil
}

// testConditionalWrites returns a [SetupError] if the store ignores or rejects the conditions of writes. Many
// S3-compatible stores do not offer them, and a compare-and-swap would then report a violation of a guarantee that the
// store does not give.
func (d *s3) testConditionalWrites(ctx context.Context, to destination) error {
	written := d.sendOnce(ctx, to, step{name: stepPut, key: probeKey, value: "0"})
	if written.class != classOK {
		return cmp.Or(d.refusal(to.addr, written), written.err)
	}
	for i, test := range []struct {
		header string
		step   step
		want   class
	}{
		{"If-Match", step{name: stepCAS, version: cmp.Or(written.version, "*")}, classOK},
		{"If-Match", step{name: stepCAS, version: `"` + strings.Repeat("0", 32) + `"`}, classConflict},
		{"If-None-Match", step{name: stepCreate}, classConflict},
	} {
		test.step.key = probeKey
		test.step.value = strconv.Itoa(i + 1)
		r := d.sendOnce(ctx, to, test.step)
		what := fmt.Sprintf("it refused a PUT with %s (%v)", test.header, r.err)
		switch {
		case r.class == test.want:
			continue
		case r.class == classOK:
			what = "it accepted a PUT whose " + test.header + " did not hold"
		case r.status == 0, r.class == classAbsent:
			return r.err
		case r.status >= http.StatusInternalServerError && r.status != http.StatusNotImplemented:
			return r.err
		}
		return &SetupError{
			What:   "the store does not support conditional writes: " + what,
			Remedy: "remove cas from workload.mix",
		}
	}
	return nil
}
