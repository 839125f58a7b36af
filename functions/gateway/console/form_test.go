package console

import (
	"strings"
	"testing"
)

func TestNoFieldLetsBrowserCutItsText(t *testing.T) {
	files, err := web.ReadDir("web")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if strings.Contains(strings.ToLower(string(read(f.Name()))), "maxlength") {
			t.Errorf("%s has maxlength, which cuts a pasted text without a message: use data-max", f.Name())
		}
	}
}
