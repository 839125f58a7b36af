package console

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/boombuler/barcode/qr"

	"github.com/auroramesh/auroramesh/internal/admin"
	"github.com/auroramesh/auroramesh/internal/admin/people"
	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
)

// passwordPage is the page of a link, on which a person chooses a password and a second factor.
type passwordPage struct {
	admin.OpenLink // empty if the link does not work
	Token, Factor  string
	QR             qrCode
	Fields         []formField // the password twice, and the code
	Failed         string
}

// ChoosePassword shows the page of the link in a parsed request. rejected is the error of its form, or nil.
func (k *Console) ChoosePassword(w http.ResponseWriter, r *http.Request, rejected error) {
	p := passwordPage{Token: r.Form.Get("token"), Factor: offeredFactor(r), Fields: []formField{
		{Name: "password", Label: "Password", Hint: "At least 12 characters."},
		{Name: "repeated", Label: "Password again"},
		{Name: "code", Missing: "This site demands a second factor."},
	}}
	var err error
	if p.OpenLink, err = call(r.Context(), k, admin.CheckLink, ask.SessionProof{Hash: access.Hash(p.Token)}); err == nil {
		p.QR, err = newQRCode(people.FactorURL(string(k.Site.ID), p.Name, p.Factor))
	}
	status := http.StatusOK
	if err = cmp.Or(err, rejected); err != nil {
		status, p.Failed = fault.Of(err).Code.HTTPStatus(), k.explain(r, p.Fields, err)
	}
	p.Fields[2].Value = r.PostForm.Get("code") // otherwise the next attempt would silently omit the second factor
	k.write(w, r, status, "password", "page", view{Page: "password", Title: "Choose a password", Site: k.Site, Data: p})
}

// offeredFactor returns the second factor of a rejected form, which the person may have scanned. Otherwise each visit
// gets a new one, so that nobody else can know it.
func offeredFactor(r *http.Request) string {
	if factor := r.PostForm.Get("factor"); people.IsFactor(factor) {
		return factor
	}
	return people.NewFactor()
}

// qrCode is a QR code as an SVG path, because the content security policy forbids images in data URLs.
type qrCode struct {
	Size int
	Path string
}

func newQRCode(text string) (qrCode, error) {
	const margin = 4
	code, err := qr.Encode(text, qr.M, qr.Auto)
	if err != nil {
		return qrCode{}, fmt.Errorf("drawing a QR code: %w", err)
	}
	var path strings.Builder
	size := code.Bounds().Dx()
	for y := range size {
		for x := range size {
			if red, _, _, _ := code.At(x, y).RGBA(); red == 0 {
				fmt.Fprintf(&path, "M%d %dh1v1h-1z", x+margin, y+margin)
			}
		}
	}
	return qrCode{size + 2*margin, path.String()}, nil
}
