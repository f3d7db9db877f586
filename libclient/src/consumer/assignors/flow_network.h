#pragma once
// A maximum flow of minimum cost, for the sticky assignors.

#include <cstddef>
#include <cstdint>
#include <vector>

namespace klamm::consumer {

/// A directed graph whose edges have a capacity and a cost per unit. solve() uses the primal-dual method: Dijkstra's
/// algorithm finds the cost of the cheapest path, and Dinic's algorithm fills all paths of that cost. That is fast if
/// the paths have few distinct costs. Threading: one thread.
class FlowNetwork {
 public:
  static constexpr std::size_t kSource = 0;
  static constexpr std::size_t kSink = 1;

  struct Outflow {
    std::size_t to = 0;
    std::size_t amount = 0;
  };

  /// Adds nodes with consecutive numbers, and returns the first number.
  std::size_t addNodes(std::size_t count);
  /// The cost must not be negative.
  void addEdge(std::size_t from, std::size_t to, std::size_t capacity, std::int64_t cost = 0);
  /// Sends as much as possible from the source to the sink, at the lowest cost. Call it once.
  void solve();

  /// Returns true if the source could send more to this node. Call it after solve().
  [[nodiscard]] bool isReachable(std::size_t node) const;
  /// Returns the flows out of a node that are not 0, in the order in which their edges were added.
  [[nodiscard]] std::vector<Outflow> outflows(std::size_t node) const;

 private:
  /// Edges come in pairs. Edge e ^ 1 runs against edge e, and the odd one's room is the flow through the even one.
  struct Edge {
    std::size_t to = 0;
    std::size_t room = 0;
    std::int64_t cost = 0;
  };
  struct Vertex {
    std::vector<std::size_t> edges = {};
    std::int64_t potential = 0;  ///< makes the cost of every edge with room 0 or more
    std::int64_t distance = 0;   ///< from the source, in such costs
    std::size_t depth = 0;       ///< from the source, in edges that have room and cost 0
    std::size_t nextEdge = 0;    ///< the earlier edges do not lead to the sink
  };

  [[nodiscard]] std::int64_t reducedCost(const Vertex& from, const Edge& edge) const;
  bool updatePotentials();
  bool updateDepths();
  void fillShortestPaths();
  void fill(std::vector<std::size_t>& path);

  std::vector<Edge> edges_;
  std::vector<Vertex> nodes_ = std::vector<Vertex>(2);
};

}  // namespace klamm::consumer
