/// Operations on an ascending array without duplicates.
extension Array where Element: Comparable {
    /// The index of the first element that is not less than `element`.
    @inlinable package func sortedIndex(of element: Element) -> Int {
        OrderedMap<Element, Nothing>.count(in: self) { $0 < element }
    }

    @inlinable package func containsSorted(_ element: Element) -> Bool {
        let index = sortedIndex(of: element)
        return index < count && self[index] == element
    }

    /// Does nothing if the element is present.
    @inlinable package mutating func insertSorted(_ element: Element) {
        let index = sortedIndex(of: element)
        if index == count || self[index] != element { insert(element, at: index) }
    }

    /// Does nothing if the element is absent.
    @inlinable package mutating func removeSorted(_ element: Element) {
        let index = sortedIndex(of: element)
        if index < count, self[index] == element { remove(at: index) }
    }

    /// The elements that `other` lacks, which must be ascending too.
    @inlinable package func subtractingSorted(_ other: [Element]) -> [Element] {
        guard !other.isEmpty else { return self }
        var next = 0
        return filter { element in
            while next < other.count, other[next] < element { next += 1 }
            return next == other.count || other[next] != element
        }
    }
}

extension Range<Int> {
    /// Binary search for the first index at which `isReached` is true; `upperBound` if there is
    /// none.
    @inlinable @inline(__always)
    package func partitioningIndex(_ isReached: (Int) -> Bool) -> Int {
        var low = lowerBound
        var high = upperBound
        while low < high {
            let middle = (low + high) >> 1
            if isReached(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
