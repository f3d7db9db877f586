#include <klamm/prometheus.h>

#include <cmath>
#include <map>
#include <string_view>

#include "base/float_text.h"
#include "base/format.h"
#include "base/text.h"
#include "base/utf8.h"

namespace klamm {
namespace {

[[nodiscard]] std::string prometheusName(std::string_view text) {
  std::string name = lowerCase(text);
  for (char& each : name) {
    if ((each < 'a' || each > 'z') && (each < '0' || each > '9')) each = '_';
  }
  return name.empty() || name.front() < 'a' ? "tag_" + name : name;
}

/// Returns the tags as name="value", with a comma after each.
[[nodiscard]] std::string prometheusLabels(const Metric& metric) {
  std::map<std::string, std::string> tags;
  for (const auto& [name, value] : metric.tags) tags.emplace(prometheusName(name), readUtf8(value));
  std::string text;
  for (const auto& [name, value] : tags) {
    text.append(name).append("=\"");
    for (const char each : value) {
      if (each == '"' || each == '\\' || each == '\n') text += '\\';
      text += each == '\n' ? 'n' : each;
    }
    text += "\",";
  }
  return text;
}

/// promtool reserves "_count" for histograms, unless the metric is untyped.
[[nodiscard]] const char* prometheusType(std::string_view name) {
  if (name.ends_with("_count")) return "untyped";
  return name.ends_with("_total") ? "counter" : "gauge";
}

}  // namespace

std::string toPrometheus(const Metrics& metrics) {
  constexpr std::string_view kGroupSuffix = "-metrics";
  constexpr std::string_view kNanosecondsSuffix = "_ns_total";
  std::map<std::string, std::string> samples;  // those of one name must be adjacent
  std::map<std::pair<std::string, std::string>, int> seen;
  for (const Metric& metric : metrics) {
    std::string_view group = metric.group;
    if (group.ends_with(kGroupSuffix)) group.remove_suffix(kGroupSuffix.size());
    std::string name = prometheusName(formatted("kafka_{}_{}", group, metric.name));
    double value = metric.value;
    if (name.ends_with(kNanosecondsSuffix)) {  // promtool rejects this unit
      name.replace(name.size() - kNanosecondsSuffix.size(), kNanosecondsSuffix.size(), "_seconds_total");
      value /= 1e9;
    }
    std::string labels = prometheusLabels(metric);
    const int earlier = seen[{name, labels}]++;
    if (earlier > 0) labels += formatted("duplicate=\"{}\",", earlier);
    if (!labels.empty()) labels.pop_back();
    if (!std::isnan(value)) samples[name] += formatted("{}{{{}}} {}\n", name, labels, shortestText(value));
  }
  std::string page;
  for (const auto& [name, lines] : samples) {
    page += formatted("# HELP {0} A metric of a Kafka client.\n# TYPE {0} {1}\n{2}", name, prometheusType(name), lines);
  }
  return page;
}

std::string toPrometheus(std::initializer_list<Metrics> clients) {
  Metrics all;
  for (const Metrics& client : clients) all.insert(all.end(), client.begin(), client.end());
  return toPrometheus(all);
}

}  // namespace klamm
