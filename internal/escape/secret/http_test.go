package secret

import (
	"regexp"
	"strings"
	"testing"
)

// plainAndMasked returns a text whose secrets are enclosed in « and », with the secrets and with placeholders.
func plainAndMasked(marked string) (plain, masked string) {
	plain = strings.NewReplacer("«", "", "»", "").Replace(marked)
	return plain, regexp.MustCompile(`«[^»]*»`).ReplaceAllString(marked, Placeholder)
}

func TestCredentialsInParametersAndCookiesAreFound(t *testing.T) {
	for marked, name := range map[string]string{
		"/a?key=«made7up9x»&sig=«madeup»&page=2":                    "path",
		"/a?X-Amz-Expires=604800&X-Amz-Signature=«0f3a9c»":          "path",
		"/a;jsessionid=«0F3A9C»?code=«made7up%3D»&id=made7up9x":     "path",
		"/a?key=«made-up-of-plain-words»":                           "path",
		"/a?key={key}&key=k17&key=k1000000&key=a7b9c-{id}&sig={id}": "path",
		"/a?key=user%3A1234%3Aprofile&key=greeting&code=SALE2027":   "path",
		"/a?session={reply.session}&sig=$SIGNATURE&design=modern":   "path",
		`lang=en; sid=«madeup»; x="«made7up9x»"; cart={key}`:        "Cookie",
		"theme=solarized; tz=America/Los_Angeles":                   "Cookie",
		"wrk -H 'Cookie: lang=en; x=«made7up9x»' y=made7up9y":       "command",
		"curl -s -b 'x=«made7up9x»' 'n1/?signature=«madeup»'":       "command",
	} {
		text, want := plainAndMasked(marked)
		if got := Replace(text, Field{Name: name, Text: text}.requestSecrets(), maskSpan); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestMaskReplyHidesCredentialsButKeepsIDsAndMessages(t *testing.T) {
	setSecrets(t, "two  spaces")
	const uuid = "3f2b8c1e-7a4d-4e9b-b6c5-0d1e2f3a4b5c"
	for _, marked := range []string{
		"bad «two  spaces»",
		`{"a":[{"jwt":"«madeup»","sessionId":«12345678»}],"id":"made7up9x","password":"«p\"w»"}`,
		"{\"access_token\" :\n \"«made7up»",
		`{"session":{"id":"«` + uuid + `»","user":"alexander"},"tokens":["«made7up9x»","«made7up9y»"]}`,
		`{"body":"{\"token\":\"«made7up»\"}","key":"«made7up9xmade7up9x»"}`,
		`{"url":"https:\/\/s3\/o?X-Amz-Date=20270101T000000Z\u0026sig=«a\/b%3Dc»\u0026v=1"}`,
		`{"access":"«eyJtYWRlIjoxfQ.eyJ1cCI6Mn0.c2ln»"}`,
		"/cb?code=«made7up9x»;jsessionid=«0F3A9C.n1»", "/cb#id_token=«madeup»&order=17",
		"/login?next=%2Fa%3Fsig%3D«made7up»&lang=en", `<a href="/a?b=1&amp;PHPSESSID=«made7up»">`,
		`<input value="«made7up»" name="form[_token]"><input name="order" value="made7up9x">`,
		"<META name=csrf-token\ncontent=«made7up»>", `<input name='csrfmiddlewaretoken' value='«made»`,
		`<script nonce="«made7up»">csrfToken = '«made7up»'`, "{&quot;token&quot;:&quot;«made7up»&quot;}",
		"<SessionToken>«made/7up=»</SessionToken><Key>k17</Key><Code>NoSuchKey</Code>",
		"Authorization: Basic «bWFkZTp1cA==»\nCookie: lang=en; x=«made7up9x»",
		"session «made7up9xmade» has expired", "auth: token: «made7up9x»", "dial postgres://u:«pw»@db: refused",
		"GET /a?token=«madeup»: HTTP 404",

		`{"id":"` + uuid + `","key":"` + uuid + `","idempotency_key":"made7up9x","code":"ERR23P01X"}`,
		`{"key":"k17","token":null,"token_type":"Bearer","sessions":12,"author":"made7up9x"}`,
		`{"password":"is too short","token":"expired","auth_error":"bad_login","csrf":["can't be blank"]}`,
		"load session: connection refused", "invalid token: signature is invalid", "dial tcp sessions:8000: refused",
		`duplicate key value violates unique constraint "orders_pkey"`, "CSRF token verification failed",
		"/orders/" + uuid + "?key=k17&code=OUT_OF_STOCK", "rpc error: code = DeadlineExceeded",
	} {
		text, want := plainAndMasked(marked)
		if got := MaskReply(text); got != want || MaskReply(got) != got {
			t.Errorf("got  %s\nthen %s\nwant %s", got, MaskReply(got), want)
		}
	}
}
