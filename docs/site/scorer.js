// Ranks the results of a search. Sphinx's own weights put every name of the references before the guides.
var Scorer = {
  objNameMatch: 11, objPartialMatch: 3, objPrio: {}, objPrioDefault: 0,
  title: 12, partialTitle: 4, term: 5, partialTerm: 2,

  score: ([page, title, , description, score]) => {
    if (/parameter/.test(description)) return -1;
    const query = new URLSearchParams(location.search).get("q").trim().toLowerCase();
    // "linger.ms" is the whole name in "Configuration of the producer > linger.ms", and "tail" in "klamm tail".
    const exact = ["> ", "> klamm ", "::", "."].some((before) => `> ${title}`.toLowerCase().endsWith(before + query));
    const audience = /^docs\/(guide|tutorial)/.test(page) ? 3 : page.startsWith("docs/") ? 0 : -3;
    return score + audience + (exact ? 20 : 0);
  },
};
