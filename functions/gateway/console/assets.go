package console

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"html/template"
	"net/http"
	"path"
	"regexp"
	"strings"
)

// keep allows browsers to keep a response for a year without asking again.
const keep = "public, max-age=31536000, immutable"

// assetVersion changes when a script or a style sheet changes. It is part of their addresses, so that browsers can keep
// them and load a page with one request.
var assetVersion = func() string {
	files, err := web.ReadDir("web")
	if err != nil {
		panic(err) // every test finds this
	}
	all := sha256.New()
	for _, f := range files {
		if name := f.Name(); strings.HasSuffix(name, ".js") || strings.HasSuffix(name, ".css") {
			all.Write(read(name))
		}
	}
	return hex.EncodeToString(all.Sum(nil)[:6])
}()

// assetPath returns the address of the current version of a script or a style sheet.
func assetPath(name string) string { return "/assets/" + name + "?v=" + assetVersion }

func read(name string) []byte {
	data, err := web.ReadFile("web/" + name)
	if err != nil {
		panic(err) // every test finds this
	}
	return data
}

var importedScript = regexp.MustCompile(`'/assets/([a-z]+\.js)'`)

// addAssets adds the routes of all scripts, style sheets and fonts.
func addAssets(routes map[string]http.HandlerFunc) {
	files, err := web.ReadDir("web")
	if err != nil {
		panic(err) // every test finds this
	}
	for _, f := range files {
		switch name := f.Name(); path.Ext(name) {
		case ".js":
			routes["GET /assets/"+name] = asset(name, "text/javascript; charset=utf-8")
		case ".css":
			routes["GET /assets/"+name] = asset(name, "text/css; charset=utf-8")
		case ".woff2":
			routes["GET /assets/"+name] = font(name)
		}
	}
}

// asset returns the handler of a script or a style sheet. Without the current version in the address, browsers do not
// keep the response. The media type is fixed, because package mime takes it from the settings of the machine.
func asset(name, media string) http.HandlerFunc {
	data := importedScript.ReplaceAll(read(name), []byte("'"+assetPath("$1")+"'"))
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("v") == assetVersion {
			w.Header().Set("Cache-Control", keep)
		}
		w.Header().Set("Content-Type", media)
		send(w, r, http.StatusOK, data)
	}
}

// icons contains the shape of each icon by name. Each icon of a page has its own shape, because references to shared
// shapes would nearly double the time that a browser needs for the layout of a full queue.
var icons = func() map[string]template.HTML {
	all := map[string]template.HTML{}
	for _, m := range regexp.MustCompile(`<symbol id="([a-z]+)"[^>]*>(.*)</symbol>`).
		FindAllSubmatch(read("icons.svg"), -1) {
		all[string(m[1])] = template.HTML(m[2]) //nolint:gosec // a file of this package
	}
	return all
}()

// icon returns the shape of an icon, or nothing if no icon has this name.
func icon(name any) template.HTML { return icons[fmt.Sprint(name)] }

// font returns the handler of a font. Browsers always keep it, so a changed font needs a new name.
func font(name string) http.HandlerFunc {
	data := read(name)
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "font/woff2")
		w.Header().Set("Cache-Control", keep)
		_, _ = w.Write(data) // the client may be gone
	}
}
