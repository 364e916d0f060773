package kvapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/sys/access"
	"brownout/internal/target/httpclient"
)

const (
	defaultBucket = "brownout"
	defaultRegion = "us-east-1"
)

// An s3 is the dialect of Amazon S3 and of compatible stores. It names the bucket in the path, and takes its
// credentials only from target.auth.
type s3 struct {
	sender
	bucket, region string
	signer         *sigv4.Signer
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

func newS3(api plan.S3API, via sender) *s3 {
	signer := sigv4.New(func(o *v4.SignerOptions) {
		o.DisableDoublePathEscape = true
		o.AddPayloadHashHeader = true
	})
	return &s3{
		sender: via, bucket: cmp.Or(api.Bucket, defaultBucket), region: cmp.Or(api.Region, defaultRegion),
		signer: signer,
	}
}

func (*s3) needsVersion(name stepName) bool { return name == stepCAS }

func (*s3) needsSetup(_ step, r result) bool { return errorCode(r) == "NoSuchBucket" }

// send sends the request of a step. The step setup creates the bucket.
func (d *s3) send(ctx context.Context, to destination, s step) result {
	req, err := d.newRequest(to.addr, s)
	if err != nil {
		return result{class: classRejected, err: err}
	}
	return d.exchange(ctx, to, req, func(resp httpclient.Response) result { return classifyS3(s, resp) })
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
	login := d.access.Login()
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
func classifyS3(s step, resp httpclient.Response) result {
	isSuccess := resp.Status == http.StatusOK || (s.name != stepGet && isWriteSuccess(resp.Status))
	if isSuccess && !isErrorDocument(resp.Body) {
		r := result{class: classOK, value: string(resp.Body), version: resp.Header.Get("ETag")}
		if s.wantsVersion && r.version == "" {
			return result{err: fmt.Errorf("%w: the reply to get has no ETag", history.ErrUnreadable)}
		}
		return r
	}
	e := &s3Error{status: resp.Status}
	r := result{err: fmt.Errorf("%s: %s", s.name, resp.Describe())}
	if xml.Unmarshal(resp.Body, e) == nil && e.Code != "" {
		r.err = fmt.Errorf("%s: %w", s.name, e)
	}
	isConditional := s.name == stepCAS || s.name == stepCreate
	switch {
	// A proxy without a backend may also reply 404, but with a text of its own.
	case resp.Status == http.StatusNotFound && (e.Code == "NoSuchKey" || len(resp.Body) == 0):
		if s.name == stepGet || s.name == stepDelete || s.name == stepCAS {
			r.class = classAbsent
		}
	case isConditional && (resp.Status == http.StatusPreconditionFailed || e.Code == "ConditionalRequestConflict"):
		r.class = classConflict
	}
	return r
}

// isErrorDocument reports whether a body describes an error. S3 may send one after it has sent the status 200.
func isErrorDocument(body []byte) bool {
	var root struct {
		XMLName xml.Name `xml:"Error"`
	}
	return bytes.HasPrefix(bytes.TrimSpace(body), []byte("<")) && xml.Unmarshal(body, &root) == nil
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
		return d.access.LoginRefused(addr, e.Error())
	case e.status != http.StatusForbidden:
		return nil
	}
	return &access.RefusedError{
		What: fmt.Sprintf("%s denied a request (%v)", addr, e),
		Remedy: "write target.auth: {user: ACCESS_KEY, password: SECRET_KEY}, with a key that may create and " +
			"write the bucket " + d.bucket,
	}
}

// prepare creates the bucket unless it exists.
func (d *s3) prepare(ctx context.Context, to destination) error {
	r := d.send(ctx, to, step{name: stepGet, key: unwrittenKey})
	if r.Status != 0 && errorCode(r) != "NoSuchKey" && r.class != classOK {
		created := d.send(ctx, to, step{name: stepSetup})
		if created.class != classOK && !strings.HasPrefix(errorCode(created), "BucketAlready") {
			return cmp.Or(d.refusal(to.addr, created), created.err)
		}
		r = d.send(ctx, to, step{name: stepGet, key: unwrittenKey})
	}
	if !r.isRead() {
		return cmp.Or(d.refusal(to.addr, r), r.err)
	}
	return nil
}
