package httpload

import (
	"maps"
	"testing"
)

func TestReplyFieldsOmitSecretsUnlessAReadBackNeedsThem(t *testing.T) {
	const body = `{"id":"a7b9c1d3e5","page":"/o?id=7","jwt":"made-up-1","session_id":"made-up-2",
		"download":"/o?sig=made-up-3","access":"eyJtYWRlIjoxfQ.eyJ1cCI6Mn0.c2ln","token":"needed-4"}`
	want := map[string]string{"id": "a7b9c1d3e5", "page": "/o?id=7", "token": "needed-4"}
	if got := replyFields([]byte(body), []string{"token"}, true); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
