// Prints the places in Swift files where a mutant can go, one per line, with tabs between the fields:
//
//     FILE  KIND  START  END  OPERATOR_START  OPERATOR_END
//
// KIND is negate (a condition), shift (a comparison) or drop (a statement). Offsets count bytes.
// scripts/simulation/mutants builds this program with the SwiftSyntax that comes with the toolchain.

import Foundation
import SwiftOperators
import SwiftParser
import SwiftSyntax

final class SiteFinder: SyntaxVisitor {
    /// Declarations that only serve people, tests and searches.
    private static let skippedDeclarations: Set = ["description", "digest", "==", "hash"]
    /// Calls that decide nothing: assertions, marks, log lines and allocation hints.
    private static let skippedCalls: Set = [
        "assert", "precondition", "preconditionFailure", "fatalError", "mark", "note",
        "reserveCapacity",
    ]

    private let path: String

    init(path: String) {
        self.path = path
        super.init(viewMode: .sourceAccurate)
    }

    override func visit(_ node: FunctionDeclSyntax) -> SyntaxVisitorContinueKind {
        Self.skippedDeclarations.contains(node.name.text) ? .skipChildren : .visitChildren
    }

    override func visit(_ node: PatternBindingSyntax) -> SyntaxVisitorContinueKind {
        node.accessorBlock != nil
            && Self.skippedDeclarations.contains(node.pattern.trimmedDescription)
            ? .skipChildren : .visitChildren
    }

    override func visit(_ node: FunctionCallExprSyntax) -> SyntaxVisitorContinueKind {
        isSkipped(node) ? .skipChildren : .visitChildren
    }

    override func visitPost(_ node: ConditionElementSyntax) {
        // The compiler relies on `while true` to see that a function returns.
        guard let condition = node.condition.as(ExprSyntax.self),
            !condition.is(BooleanLiteralExprSyntax.self)
        else { return }
        report("negate", condition)
    }

    override func visitPost(_ node: TernaryExprSyntax) { report("negate", node.condition) }

    override func visitPost(_ node: WhereClauseSyntax) { report("negate", node.condition) }

    override func visitPost(_ node: InfixOperatorExprSyntax) {
        if ["<", "<=", ">", ">="].contains(node.operator.trimmedDescription) {
            report("shift", node, operator: node.operator)
        }
    }

    override func visitPost(_ node: CodeBlockItemSyntax) {
        guard var expression = node.item.as(ExprSyntax.self) else { return }
        if let attempt = expression.as(TryExprSyntax.self) { expression = attempt.expression }
        if let call = expression.as(FunctionCallExprSyntax.self) {
            let isInitializer = call.calledExpression.trimmedDescription.hasSuffix(".init")
            if !isSkipped(call), !isInitializer, !isValue(node) { report("drop", node.item) }
        } else if let infix = expression.as(InfixOperatorExprSyntax.self) {
            let name = infix.operator.trimmedDescription
            if name == "="
                ? !mayInitialize(infix) : ["+=", "-=", "&+=", "|=", "&=", "*="].contains(name)
            {
                report("drop", node.item)
            }
        }
    }

    private func isSkipped(_ call: FunctionCallExprSyntax) -> Bool {
        let names = call.calledExpression.tokens(viewMode: .sourceAccurate).map(\.text)
        return Self.skippedCalls.contains(names.last ?? "") || names.contains("marks")
    }

    /// Whether the statement may be the implicit result of its function, closure or branch.
    private func isValue(_ item: CodeBlockItemSyntax) -> Bool {
        guard let list = item.parent?.as(CodeBlockItemListSyntax.self), list.count == 1 else {
            return false
        }
        var ancestor = list.parent
        while let node = ancestor {
            if let function = node.as(FunctionDeclSyntax.self) {
                return function.signature.returnClause != nil
            }
            if let outer = node.as(CodeBlockItemSyntax.self) { return isValue(outer) }
            switch node.kind {
            case .codeBlock, .ifExpr, .switchCase, .switchCaseList, .switchExpr, .expressionStmt:
                ancestor = node.parent
            case .forStmt, .whileStmt, .repeatStmt, .guardStmt, .deferStmt, .doStmt, .catchClause,
                .initializerDecl:
                return false
            default: return true
            }
        }
        return false
    }

    /// Whether the assignment may give a variable its first value, which the compiler requires.
    private func mayInitialize(_ assignment: InfixOperatorExprSyntax) -> Bool {
        let target = assignment.leftOperand.tokens(viewMode: .sourceAccurate).map(\.text)
        return sequence(first: Syntax(assignment), next: \.parent).contains { node in
            if node.is(InitializerDeclSyntax.self) { return true }
            return node.as(CodeBlockItemListSyntax.self)?.contains { statement in
                statement.item.as(VariableDeclSyntax.self)?.bindings.contains {
                    $0.initializer == nil && target.contains($0.pattern.trimmedDescription)
                } ?? false
            } ?? false
        }
    }

    private func report(_ kind: String, _ node: some SyntaxProtocol, operator: ExprSyntax? = nil) {
        let offsets = [Syntax(node), `operator`.map(Syntax.init) ?? Syntax(node)].flatMap {
            [$0.positionAfterSkippingLeadingTrivia, $0.endPositionBeforeTrailingTrivia]
        }
        print(([path, kind] + offsets.map { "\($0.utf8Offset)" }).joined(separator: "\t"))
    }
}

for path in CommandLine.arguments.dropFirst() {
    let tree = Parser.parse(source: try String(contentsOfFile: path, encoding: .utf8))
    SiteFinder(path: path).walk(OperatorTable.standardOperators.foldAll(tree) { _ in })
}
