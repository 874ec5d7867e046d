// Earlier names that programs may still use.

extension Options {
    @available(*, deprecated, renamed: "undersizedStateBytes")
    public var crampedBytes: Int {
        get { undersizedStateBytes }
        set { undersizedStateBytes = newValue }
    }

    @available(*, deprecated, renamed: "undersizedRoomLimit")
    public var crampedRooms: Int {
        get { undersizedRoomLimit }
        set { undersizedRoomLimit = newValue }
    }

    @available(*, deprecated, renamed: "undersizedMemberLimit")
    public var crampedMembers: Int {
        get { undersizedMemberLimit }
        set { undersizedMemberLimit = newValue }
    }
}

extension ScenarioRun {
    @available(*, deprecated, renamed: "unmetExpectations")
    public var disappointments: [String] { unmetExpectations }
}
