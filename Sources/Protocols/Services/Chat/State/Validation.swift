// The rules for the fields of chat changes, on every transport. A fault says which rule a value
// breaks, and begins with the name of its field.
extension TextRules {
    /// Why a string is not a valid new name; nil if it is one, or absent.
    package static func fault(ofName name: String?, in field: String, limit: Int = maximumName)
        -> String?
    {
        guard let name else { return nil }
        if name.isEmpty { return "\(field) is empty" }
        if name.utf8.count > limit { return "\(field) is longer than \(limit) bytes" }
        guard !isName(name) else { return nil }
        let ends = [name.unicodeScalars.first, name.unicodeScalars.last]
        return ends.contains { $0?.properties.isWhitespace == true }
            ? "\(field) has white space at an end" : "\(field) has a control character"
    }

    /// The same for a name of which only the length is checked.
    static func fault(ofReference name: String?, in field: String) -> String? {
        name.map(hasValidNameLength) == false ? fault(ofName: name, in: field) : nil
    }

    fileprivate static func fault(ofDescription description: String?) -> String? {
        guard let description, !isDescription(description) else { return nil }
        return description.utf8.count > maximumDescription
            ? "description is longer than \(maximumDescription) bytes"
            : "description has a control character"
    }

    package static func fault(ofContent content: String?, data: [UInt8]?) -> String? {
        if let content {
            if !fitsContentLimit(content) { return "content is longer than 5,000 characters" }
            if !isContent(content) {
                guard content.allSatisfy(\.isWhitespace) else {
                    return "content has a control character"
                }
                return content.isEmpty ? "content is empty" : "content has only white space"
            }
        }
        guard let data, !ChatMessage.isData(data) else { return nil }
        return data.count > ChatMessage.maximumDataBytes
            ? "data is longer than 4 KiB" : "data is nested more than 24 levels deep"
    }
}

extension RoomCommand {
    /// True if the key and all fields except content and data are valid.
    public func hasValidFields(for key: String) -> Bool {
        guard fieldFault(for: key) == nil else { return false }
        // The parsers of the transports never produce what is refused below.
        if case .create(_, let users) = action {
            return users?.count ?? 0 <= Self.maximumInitialUsers
        }
        if case .edit(_, MessageEdit()) = action { return false }
        if case .update(RoomEdit()) = action { return false }
        // A batch recognizes the commands for one room by their key.
        return UniqueID(key)?.description == key
    }

    /// True if the content and the data, where the command has them, are valid.
    public var hasValidContent: Bool { contentFault == nil }

    /// The first invalid field and what is wrong with it; nil if none is known.
    package func fault(for key: String) -> String? { fieldFault(for: key) ?? contentFault }

    private var contentFault: String? {
        action.contentFault ?? TextRules.fault(ofContent: nil, data: data)
    }

    private func fieldFault(for key: String) -> String? {
        let field = if case .create = action { "creator_id" } else { "username" }
        let userFault =
            needsUser
            ? TextRules.fault(ofName: requester.user, in: field)
            : TextRules.fault(ofReference: requester.user, in: field)
        return userFault ?? rolesFault ?? action.fieldFault(for: key)
    }

    private var rolesFault: String? {
        guard !roles.isEmpty else { return nil }
        guard case .create(_, let users?) = action else { return "roles needs \"private\": true" }
        let count = max(users.count, roles.count)
        guard count <= Self.maximumInitialUsers else {
            return "roles and users have \(count) names together; at most 1,000 are allowed"
        }
        let listed = Set(users.map { Array($0.utf8) })
        guard roles.allSatisfy({ listed.contains(Array($0.user.utf8)) }) else {
            return "roles has a name that is not in users"
        }
        return TextRules.fault(
            ofName: roles.first { !TextRules.isName($0.user) }?.user, in: "roles has a name that")
    }
}

extension RoomCommand.Action {
    /// Only `create` looks at the key.
    package func fieldFault(for key: String) -> String? {
        switch self {
        case .update(let update): TextRules.fault(ofDescription: update.description)
        case .create(let description, let users):
            TextRules.fault(ofDescription: description) ?? TextRules.fault(
                ofName: key, in: "room_name")
                ?? TextRules.fault(
                    ofName: users?.first { !TextRules.isName($0) }, in: "users has a name that")
        case .publish(let draft): draft.fieldFault
        case .addUser(let user), .setRole(let user, _), .subscribe(let user):
            TextRules.fault(ofName: user, in: "user")
        case .removeUser(let user), .unsubscribe(let user):
            TextRules.fault(ofReference: user, in: "user")
        case .restrict(_, nil, let terms) where !terms.isEmpty:
            "duration and reason need a restriction"
        case .restrict(let user, _, let terms):
            TextRules.fault(ofReference: user, in: "user") ?? terms.fault
        case .deleteRoom, .edit, .deleteMessage, .markRead, .setClosed: nil
        }
    }

    package var contentFault: String? {
        switch self {
        case .publish(let draft): draft.contentFault
        case .edit(_, let edit):
            TextRules.fault(ofContent: edit.content, data: edit.data.applied(to: nil))
        case .update(let update):
            TextRules.fault(ofContent: nil, data: update.data.applied(to: nil))
        case .create, .deleteRoom, .deleteMessage, .markRead, .addUser, .removeUser, .setRole,
            .setClosed, .subscribe, .unsubscribe, .restrict:
            nil
        }
    }
}

extension Signal {
    /// True if all fields except the data are valid.
    public var hasValidFields: Bool { fieldFault == nil }

    /// The first invalid field and what is wrong with it; nil if all are valid.
    package var fault: String? { fieldFault ?? TextRules.fault(ofContent: nil, data: data) }

    private var fieldFault: String? {
        let receiver: String? = if case .user(let name) = target { name } else { nil }
        return TextRules.fault(ofName: receiver, in: "to_user")
            ?? TextRules.fault(ofName: user, in: "username")
            ?? TextRules.fault(ofName: name, in: "name", limit: Self.maximumNameBytes)
    }
}
