package console

import (
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/auroramesh/auroramesh/shared/access"
	"github.com/auroramesh/auroramesh/shared/ask"
	"github.com/auroramesh/auroramesh/shared/fault"
	"github.com/auroramesh/auroramesh/shared/federation"
)

// maxMutedAlerts is the number of muted alerts that the page lists.
const maxMutedAlerts = 10

// policyPage shows the policy in force at each site, the mute rules of this site, and the newest muted alerts.
type policyPage struct {
	Heading   string
	Text      string // why there is no policy, or who publishes it
	Rules     *federation.Policy
	Published string // who has published the policy, and when
	Problem   string
	Warnings  []string
	Sites     []sitePolicyRow
	Files     []*fileLink
	Changes   *policyChanges // from the policy before, or nil without a policy
	// MayPublish is whether the person can test and publish a policy at this site.
	MayPublish bool
	Form       bool // whether to show the form for a test
	FormError  string
	Trial      *trial

	Mutes []muteRow
	Muted []mutedRow

	Done string // result of the last action
	// Added is the mute rule that the person has just added, or nil. Deleted contains the form that adds a deleted rule
	// again.
	Added   *muteRow
	Deleted *muteForm
}

// sitePolicyRow says which policy a site applies.
type sitePolicyRow struct {
	Name, Number string
	Notes        []string
	Away         string // since when the site is unreachable, or empty
}

// mutedRow is a muted alert with the reason of its rule.
type mutedRow struct {
	alertRow
	Rule string
}

// showPolicy shows the policy page. With the parameter test, it has the form for a test.
func (k *Console) showPolicy(w http.ResponseWriter, r *http.Request) {
	p, err := k.policyPage(r)
	if err != nil {
		k.showError(w, r, "policy", "Policy", err)
		return
	}
	values, now := r.URL.Query(), k.Now()
	for _, row := range p.Mutes {
		if row.ID == values.Get("added") {
			p.Added = &row
		}
	}
	if values.Get("deleted") != "" {
		f := readMuteForm(values)
		f.Restorable = f.rule().ValidateUntil(now) == nil
		p.Deleted = &f
	}
	if n, err := strconv.Atoi(values.Get("published")); err == nil {
		p.Done = "Published as policy " + strconv.Itoa(n) + ". The list shows which sites apply it."
	}
	p.Form = p.MayPublish && values.Get("test") != ""
	k.renderPolicy(w, r, http.StatusOK, p)
}

func (k *Console) renderPolicy(w http.ResponseWriter, r *http.Request, status int, p policyPage) {
	v := k.view(r, "policy", "Policy", p)
	v.Live = !p.Form && p.Trial == nil // an update would remove what the person has entered
	k.show(w, r, status, "policy", v)
}

// policyPage reads the data of the page.
func (k *Console) policyPage(r *http.Request) (policyPage, error) {
	p := policyPage{Heading: "Mute rules"}
	principal, _ := access.PrincipalOf(r.Context())
	if principal.May(access.SitesRead) {
		all, err := call(r.Context(), k, ask.PolicyStatus, ask.None{})
		if err != nil {
			return p, err
		}
		k.addPolicy(&p, all)
		p.MayPublish = all.Publisher == k.Site.ID && principal.May(access.SharingWrite)
	}
	rules, err := call(r.Context(), k, ask.MuteRules, ask.None{})
	if err != nil {
		return p, err
	}
	reasons := map[string]string{}
	for _, rule := range rules.Items {
		p.Mutes, reasons[rule.ID] = append(p.Mutes, newMuteRow(rule, k.Now())), rule.Reason
	}
	muted, err := call(r.Context(), k, ask.PageWork, ask.WorkRequest{
		WorkQuery: federation.WorkQuery{State: federation.WorkMuted, Limit: maxMutedAlerts},
	})
	for _, a := range muted.Items {
		p.Muted = append(p.Muted, mutedRow{newAlertRow(a, false), reasons[a.MutedBy]})
	}
	return p, err
}

// addPolicy adds which policy each site applies.
func (k *Console) addPolicy(p *policyPage, all ask.PolicyOverview) {
	names := map[federation.SiteID]string{}
	for _, s := range all.Sites {
		names[s.Site] = nameOf(map[federation.SiteID]string{s.Site: s.Name}, s.Site)
	}
	p.Heading, p.Problem, p.Warnings = "No policy is in force", upperFirst(all.Problem), all.Warnings
	switch all.Publisher {
	case "":
		p.Text = "One site can publish rules for all sites. To apply them here, set FEDERATION_POLICY_PUBLISHER to its ID."
	case k.Site.ID:
		p.Text = "This site publishes the policy."
	default:
		p.Text = "Only " + nameOf(names, all.Publisher) + " can publish a policy for this site."
	}
	applied := 0
	for _, s := range all.Sites {
		row := sitePolicyRow{Name: names[s.Site], Away: formatAway(s)}
		if s.Site == k.Site.ID {
			row.Name = "This site"
		}
		if s.Number > 0 {
			row.Number = strconv.FormatInt(s.Number, 10)
		}
		switch {
		case s.Unsupported:
			row.Notes = append(row.Notes, "version too old")
		case s.Publisher == "" && all.Publisher != "":
			row.Notes = append(row.Notes, "applies no policy")
		case s.Publisher != all.Publisher:
			row.Notes = append(row.Notes, "publisher: "+nameOf(names, s.Publisher))
		}
		if s.Pending {
			row.Notes = append(row.Notes, "cannot apply the newest policy")
		}
		if s.Stricter {
			row.Notes = append(row.Notes, "stricter own settings")
		}
		if all.Policy != nil && s.Number == all.Policy.Number && s.Publisher == all.Publisher {
			applied++
		}
		if all.Publisher != "" {
			p.Sites = append(p.Sites, row)
		}
	}
	if all.Policy == nil {
		return
	}
	p.Heading = "Policy " + strconv.FormatInt(all.Policy.Number, 10) + " is in force at " + strconv.Itoa(applied) +
		" of " + plural(len(all.Sites), "site")
	p.Rules = &all.Policy.Rules
	by := []string{nameOf(names, all.Publisher)}
	if all.Publisher == k.Site.ID {
		by[0], p.Text = "this site", ""
	}
	if all.Policy.Person != "" {
		by = append(by, all.Policy.Person)
	}
	p.Published = strings.Join(append(by, momentInText(all.Policy.PublishedAt)), ", ")
	p.Changes = newPolicyChanges(all.Policy.Replaces, all.Policy.Changes)
	for _, f := range all.Policy.Files {
		link := newFileLink(federation.EvidenceBody{
			Name: f.Path[strings.LastIndexByte(f.Path, '/')+1:], SHA256: f.SHA256, Size: f.Size,
		})
		link.Name = f.Path
		p.Files = append(p.Files, link)
	}
}

// formatAway returns since when a site is unreachable, or an empty text.
func formatAway(s federation.SitePolicy) string {
	if s.UnreachableSince == nil {
		return ""
	}
	return momentInText(*s.UnreachableSince)
}

// policyChanges are the differences between two policies. Without an earlier one, Replaces is 0 and List contains all
// rules.
type policyChanges struct {
	Replaces int64
	List     []federation.PolicyChange
}

func newPolicyChanges(replaces int64, changes []federation.PolicyChange) *policyChanges {
	labels := map[string]string{"gate": "Sharing", "allow_lists": "Allow list", "sensor_files": "Sensor file"}
	all := &policyChanges{Replaces: replaces}
	for _, c := range changes {
		if labels[c.Part] == "" {
			labels[c.Part] = capitalise(c.Part)
		}
		c.Part = labels[c.Part]
		all.List = append(all.List, c)
	}
	return all
}

// trial is the effect of a policy that is not published.
type trial struct {
	ask.TriedPolicy
	Rows    []trialRow
	Changes *policyChanges
}

// trialRow is the effect at one site, or the reason why there is no answer.
type trialRow struct {
	ask.TriedSite
	Name, Reason, Class string
}

func (k *Console) newTrial(tried ask.TriedPolicy) *trial {
	names := map[federation.SiteID]string{}
	for _, s := range tried.Sites {
		names[s.Site] = s.Name
	}
	t := &trial{TriedPolicy: tried, Changes: newPolicyChanges(tried.Replaces, tried.Changes)}
	name := func(s federation.SiteID) string { return nameOf(names, s) }
	at := func(t time.Time) string { return momentInText(t) }
	for _, s := range tried.Sites {
		row := trialRow{TriedSite: s, Name: name(s.Site), Reason: upperFirst(s.Reason(name, at)), Class: "soft"}
		if s.Site == k.Site.ID {
			row.Name = "This site"
		}
		switch s.State {
		case federation.SearchUnreachable:
			row.Class = "bad"
		case federation.SearchTimeout:
			row.Class = "warn"
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

// tryPolicy stores the files of the form and shows what the policy would do at each site.
func (k *Console) tryPolicy(w http.ResponseWriter, r *http.Request) {
	var tried ask.TriedPolicy
	files, err := k.readFolder(r)
	if err == nil {
		err = files.Validate()
	}
	if err == nil {
		tried, err = callFor(r.Context(), k, trialTimeout, ask.TryPolicy, files)
	}
	p, failed := k.policyPage(r)
	switch {
	case failed != nil:
		k.showError(w, r, "policy", "Policy", failed)
	case err != nil:
		p.Form, p.FormError = true, k.errorText(r, err)
		k.renderPolicy(w, r, fault.Of(err).Code.HTTPStatus(), p)
	default:
		p.Trial = k.newTrial(tried)
		k.renderPolicy(w, r, http.StatusOK, p)
	}
}

// publishPolicy publishes a policy that was tested before. The form contains its files.
func (k *Console) publishPolicy(w http.ResponseWriter, r *http.Request) {
	files, err := readPolicyFiles(r)
	var all ask.PolicyOverview
	if err == nil {
		all, err = call(r.Context(), k, ask.PublishPolicy, files)
	}
	if err != nil {
		k.showError(w, r, "policy", "Policy", err)
		return
	}
	number := ""
	if all.Policy != nil {
		number = strconv.FormatInt(all.Policy.Number, 10)
	}
	http.Redirect(w, r, "/policy?"+url.Values{"published": {number}}.Encode(), http.StatusSeeOther)
}

func readPolicyFiles(r *http.Request) (files ask.PolicyFiles, err error) {
	paths, sums, sizes := r.PostForm["path"], r.PostForm["sha256"], r.PostForm["size"]
	if len(sums) != len(paths) || len(sizes) != len(paths) {
		return files, fault.New(fault.Invalid, "the form is incomplete")
	}
	for i, path := range paths {
		size, err := strconv.ParseInt(sizes[i], 10, 64)
		if err != nil {
			return files, fault.New(fault.Invalid, "invalid size %q", sizes[i])
		}
		files.Files = append(files.Files, federation.PolicyFile{Path: path, SHA256: sums[i], Size: size})
	}
	return files, files.Validate()
}

// redirectMutes redirects the former address of the mute rules. The browser keeps the part after #.
func redirectMutes(w http.ResponseWriter, r *http.Request) {
	to := url.URL{Path: "/policy", RawQuery: r.URL.RawQuery}
	http.Redirect(w, r, to.String(), http.StatusSeeOther)
}
